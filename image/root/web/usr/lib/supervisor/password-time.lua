-- A library of served.lua: one site's passwords get a quarter of lighttpd's processor time.
--
-- lighttpd checks a password between the two runs of a request. A wrong one has no second run, and is charged as the slowest hash.

local SHARE, BURST_S = 0.25, 8
local SLOWEST_S = 0.003 -- services/web/lighttpd/passwords.c
local password_time = {}

-- A leaky bucket, stored as the time at which it will be empty. Returns its level.
local function charge(site, used_s)
	local seconds, ns = lighty.c.hrtime()
	local now_s = seconds + ns / 1e9
	local level_s = math.min(math.max((site.hashed_s or 0) - now_s, 0), 2 * BURST_S) -- the clock may be set back
	site.hashed_s = now_s + level_s + used_s / SHARE
	return level_s
end

-- Returns the argument for finish(), or nil if the site has used up its time.
function password_time.begin(site)
	return charge(site, 0) < BURST_S and charge(site, SLOWEST_S) and os.clock() or nil
end

function password_time.finish(site, began_s)
	charge(site, os.clock() - began_s - SLOWEST_S)
end

return password_time
