-- Decides which static files nginx may keep for a moment, on a site without `page-cache`. A library of behind.lua.
--
-- nginx enforces the size of its cache only every ten seconds. So the bytes that may enter it in a second are limited here.

local REQUESTS_MIN = 4 -- in one second
local UNCHANGED_S = 60 -- a file that has just changed may change again
local TARGET_BYTES_MAX = 512 -- with the host name: nginx stores both in each entry
local FILE_BYTES_MAX = 128 << 10 -- a slow client keeps an expired copy alive
local ENTRY_BYTES = 8 << 10
local SITE_BYTES, NODE_BYTES = 1 << 20, 2 << 20

local compression = loadfile("/usr/lib/supervisor/compression.lua", "t", _ENV)()
local round = {}

return function(site, r)
	local target, now = (r.req_attr["uri.authority"] or "") .. r.req_attr["request.orig-uri"], os.time()
	if site.rates[1] or #target > TARGET_BYTES_MAX then -- a hit would not count for `rate-limit`
		return false
	elseif round.second ~= now then
		round = { second = now, requests = {}, bytes = {}, total = 0 }
	end
	local key = site.name .. target
	round.requests[key] = (round.requests[key] or 0) + 1
	local file = round.requests[key] % REQUESTS_MIN == 0 and lighty.c.stat(r.req_attr["physical.path"])
	if not file or file.st_size > FILE_BYTES_MAX or file.st_mtime > now - UNCHANGED_S or (r.resp_header["Cache-Control"] or ""):find("no%-[cs]") then
		return false
	elseif compression.is_costly(r, file.st_size) then
		return false -- nginx would compress each hit, and no budget would count that
	end
	local bytes = file.st_size + ENTRY_BYTES
	local own = (round.bytes[site.name] or 0) + bytes
	if own > SITE_BYTES or round.total + bytes > NODE_BYTES then
		return false
	end
	round.bytes[site.name], round.total = own, round.total + bytes
	return true
end
