-- A library of errors.lua: which responses may be compressed. All sites wait while lighttpd or a worker of nginx compresses.
--
-- 1. A small response is always compressed, and a huge one never.
-- 2. Any other is charged to its site and to its client. While either is over its budget, the response is sent as it is.
-- 3. A response of unknown length is charged while it is sent. It cannot change its encoding then: the site's `workers` limit their number.
-- 4. Pages for the cache have a budget of their own, because they keep their encoding for hours.

local MIB = 1 << 20
local SMALL_BYTES = 32 << 10
local HUGE_BYTES = { nginx = 16 * MIB, lighttpd = 4 * MIB } -- deflate.max-compress-size in lighttpd.conf.in
local SITE_RATE, CLIENT_RATE = 4 * MIB, MIB -- in a second
local BURST_S = { nginx = 16, lighttpd = 4 } -- lighttpd compresses a response in one piece
local DEBT_S = 60
local DEPOSIT_BYTES = 256 << 10 -- for a response of unknown length, until it is measured
local ENDED_STREAMS = "/tmp/compressed" -- lighttpd.conf.in
local REFUSALS_MANY = 1000 -- with no pause of QUIET_S
local QUIET_S = 60
local compression = {}

local function now_s()
	local seconds, ns = lighty.c.hrtime()
	return seconds + ns / 1e9
end

-- A leaky bucket for each owner, stored as the time at which it will be empty.
local empty_s = {}

local function level_s(owner, server)
	return math.min(math.max((empty_s[owner] or 0) - now_s(), 0), BURST_S[server] + DEBT_S) -- the clock may be set back
end

local function charge(server, site, client, bytes)
	empty_s[site] = now_s() + math.min(level_s(site, server) + bytes / SITE_RATE, BURST_S[server] + DEBT_S)
	if client then
		empty_s[client] = now_s() + math.min(level_s(client, server) + bytes / CLIENT_RATE, BURST_S[server] + DEBT_S)
	end
end

local function is_spent(owner, server)
	return owner and level_s(owner, server) >= BURST_S[server]
end

---- Rule 3. COMPRESSED in a request's environment is "BYTES SITE CLIENT", with the bytes that are charged so far.

local function begin_stream(r, site, client)
	charge("nginx", site, client, DEPOSIT_BYTES)
	r.req_header["Site-Compressed"], r.req_env["COMPRESSED"] = "yes", DEPOSIT_BYTES .. " " .. site .. " " .. (client or "")
end

-- Returns the new value of COMPRESSED.
local function charge_stream(compressed, sent)
	local charged, site, client = compressed:match("^(%d+) (%S+) (.*)$")
	if not charged then
		return nil
	end
	charge("nginx", site, client ~= "" and client, sent - charged)
	return sent .. " " .. site .. " " .. client
end

local function charge_streams()
	for r in lighty.server.irequests() do
		if r.req_env["COMPRESSED"] then
			r.req_env["COMPRESSED"] = charge_stream(r.req_env["COMPRESSED"], r.req_item.bytes_out)
		end
	end
	local ended <close> = io.open(ENDED_STREAMS)
	local lines = ended and ended:read("a") or ""
	local _ <close> = lines ~= "" and io.open(ENDED_STREAMS, "w")
	for sent, compressed in lines:gmatch("(%d+) ([^\n]*)\n") do
		charge_stream(compressed, tonumber(sent))
	end
end

---- The decision

local ticked_s = 0

local function tick(server)
	if ticked_s == os.time() then
		return
	end
	ticked_s = os.time()
	if server == "nginx" then
		charge_streams()
	end
	for owner in pairs(empty_s) do
		if level_s(owner, "nginx") == 0 then
			empty_s[owner] = nil
		end
	end
end

-- At least the types of both servers' lists.
local TEXT = { "^text/", "^application/json", "^application/javascript", "^application/xml", "^application/wasm", "%+json", "%+xml" }

local function is_text(r)
	local kind = (r.resp_header["Content-Type"] or ""):lower()
	for _, pattern in ipairs(TEXT) do
		if kind:find(pattern) then
			return true
		end
	end
	return false
end

-- Whether a response of so many bytes has to be charged. `bytes` is nil if the length is unknown.
function compression.is_costly(r, bytes)
	return (not bytes or bytes > SMALL_BYTES) and is_text(r)
end

local function would_compress(r, server)
	local header = r.resp_header
	if header["Content-Encoding"] or r.req_attr["request.method"] == "HEAD" then
		return false
	elseif server == "nginx" then
		local status = r.req_item.http_status
		return (status == 200 or status == 403 or status == 404) and not header["Content-Type"]:find("^text/event%-stream%f[;\0]")
	end
	local gets_304 = header["ETag"] and r.req_header["If-None-Match"] == header["ETag"]:sub(1, -2) .. '-gzip"'
	return r.resp_body.len and r.req_header["Accept-Encoding"] and not gets_304
end

local function send_as_it_is(r, server)
	if server == "nginx" then
		r.resp_header["Site-Type"], r.resp_header["Content-Type"] = r.resp_header["Content-Type"], nil -- see nginx.conf.in
	else
		r.req_header["Accept-Encoding"] = nil
	end
end

local refusals = {} -- by site

-- Returns whether they are many.
local function count_refusal(site)
	local before = refusals[site]
	refusals[site] = { last_s = os.time(), count = before and math.abs(os.time() - before.last_s) < QUIET_S and before.count + 1 or 1 }
	return refusals[site].count >= REFUSALS_MANY
end

-- Call it last, when the response's type and body are final. `served` is served.lua.
function compression.limit(r, served)
	local site, server = r.req_env["RESPONSE_OF"], r.req_env["FRONT_PROXY"] and "nginx" or "lighttpd"
	local bytes = r.resp_body.len or tonumber((r.resp_header["Content-Length"] or ""):match("^%d+$") or "")
	if not compression.is_costly(r, bytes) or not site or type(served) ~= "table" or not served.tell or not would_compress(r, server) then
		return
	end
	tick(server)
	local is_for_cache = r.req_env["PAGE_CACHE_FETCH"] and r.resp_header["Site-Page"]
	local owner, client = (is_for_cache and "cache:" or "site:") .. site, not is_for_cache and r.req_env["LIMITS_CLIENTS"] and served.client_of(r)
	if bytes and bytes > HUGE_BYTES[server] or is_spent(client, server) then
		send_as_it_is(r, server)
	elseif is_spent(owner, server) then
		send_as_it_is(r, server)
		if count_refusal(site) then
			served.tell(site, "compression")
		end
	elseif bytes then
		charge(server, owner, client, bytes)
	else
		begin_stream(r, owner, client)
	end
end

return compression
