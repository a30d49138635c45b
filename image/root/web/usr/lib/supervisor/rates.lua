-- A library of served.lua: the counts of `rate-limit` and `login-limit`.
--
-- A leaky bucket for each rate and client, stored as the time at which it will be empty. Each site has its own two tables of them. When
-- the new one is full, it replaces the old one. The logins over all sites have two larger tables.

local SITE_BUCKETS, ALL_BUCKETS = 1024, 16384
local rates = {}

local function tables(most)
	return { new = {}, old = {}, count = 0, most = most }
end

local all_sites = tables(ALL_BUCKETS)

-- Adds that many requests to the client's bucket. If they do not fit, returns the seconds until they do.
local function charge(clients, rate, client, requests)
	local seconds, ns = lighty.c.hrtime()
	local key, now = rate.id .. client, seconds * 1000000000 + ns
	local level = math.min(math.max((clients.new[key] or clients.old[key] or 0) - now, 0), rate.period_ns) -- the clock may be set back
	local excess = level + requests * rate.cost_ns - rate.period_ns
	if not clients.new[key] then
		if clients.count == clients.most then
			clients.new, clients.old, clients.count = {}, clients.new, 0
		end
		clients.count = clients.count + 1
	end
	clients.new[key] = now + level + (excess > 0 and 0 or requests * rate.cost_ns)
	return excess > 0 and excess // 1000000000 + 1 or nil
end

function rates.charge(site, rate, client, requests)
	site.clients = site.clients or tables(SITE_BUCKETS)
	return charge(site.clients, rate, client, requests)
end

-- A login that one of the two limits refuses counts for neither. `alone`: only the site's own limit applies.
function rates.charge_login(site, client, requests, alone)
	local wait = rates.charge(site, site.logins, client, requests)
	if not wait and site.all_logins and not alone then
		wait = charge(all_sites, site.all_logins, client, requests)
		if wait then
			rates.charge(site, site.logins, client, -requests)
		end
	end
	return wait
end

return rates
