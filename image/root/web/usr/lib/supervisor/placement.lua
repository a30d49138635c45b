-- A library of behind.lua: which php node runs a page of a site that can rest.
--
-- 1. A quiet site has one node. It follows from the site's port and the list of nodes, so all web nodes choose the same.
-- 2. A site is busy once it has had two open pages for ten seconds. The first page after a rest, or one browser's burst, is shorter.
-- 3. A busy site uses all nodes, as its `balance` says, until it was quiet for ten minutes.
--
-- The service `backends` leads the connections for a failed node to the others.

local BUSY_PAGES, BUSY_S, GAP_S, SPREAD_S = 2, 10, 5, 600
local HOST_BYTES_MAX, TRIES, PATHS_MAX = 260, 256, 4096
local placement = {}

local busy, spread_s, counted_s = {}, {}, 0 -- by site

-- Nothing tells us that a request has ended, so all are counted.
local function count_pages(now_s)
	local pages, before = {}, math.abs(now_s - counted_s) <= GAP_S and busy or {}
	busy, counted_s = {}, now_s
	for r in lighty.server.irequests() do
		local attr = r.req_attr
		local waits = r.req_item.http_status == 0 and (attr["physical.rel-path"] or ""):sub(-4) == ".php"
		local name = waits and (attr["physical.doc-root"] or ""):match("^/srv/([^/]+)")
		if name then
			pages[name] = (pages[name] or 0) + 1
		end
	end
	for name, count in pairs(pages) do
		busy[name] = count >= BUSY_PAGES and (before[name] or now_s) or nil
		if busy[name] and now_s - busy[name] >= BUSY_S then
			spread_s[name] = now_s
		end
	end
end

local function is_spread(name)
	local now_s = os.time()
	if now_s ~= counted_s then
		count_pages(now_s)
	end
	return math.abs(now_s - (spread_s[name] or 0)) < SPREAD_S
end

-- lighttpd's hash function.
local function hash(text)
	local sum = 5381
	for i = 1, #text do
		sum = (sum * 33 ~ text:byte(i)) & 0xffffffff
	end
	return sum
end

-- By the golden ratio, which spreads numbers in a row evenly.
local function one_of(nodes, number)
	return nodes[((number * 0x9e3779b9 & 0xffffffff) * #nodes >> 32) + 1]
end

-- A script cannot name a backend. But with `fastcgi.balance = "hash"`, the path and the host name decide (gw_backend.c). So this looks for a
-- path that leads to the node. lighttpd still tries another node if the connection fails.
local function find_path(nodes, wanted, port, host)
	for salt = 1, TRIES do
		local path = "/" .. salt .. "." .. port
		local base, wins = hash(path .. host) ~ port, true
		for _, node in ipairs(nodes) do
			wins = wins and base ~ node.hash <= base ~ wanted.hash
		end
		if wins then
			return path
		end
	end
	return "/." .. port
end

local nodes, paths, path_count = {}, {}, 0

function placement.set_nodes(addresses)
	nodes, paths, path_count = {}, {}, 0
	for i, address in ipairs(addresses) do
		nodes[i] = { address = address, hash = hash(address) }
	end
end

-- The path for mod_fastcgi, or nil: lighttpd chooses by the site's `balance`.
function placement.path(site, host, client)
	local spread, port = is_spread(site.name), tonumber(site.port)
	if not nodes[2] or #host > HOST_BYTES_MAX or spread and site.balance ~= "sticky" then
		return nil
	end
	local node = one_of(nodes, spread and hash(client) or port)
	local key = node.address .. " " .. port .. " " .. host
	if not paths[key] then
		if path_count == PATHS_MAX then
			paths, path_count = {}, 0
		end
		paths[key], path_count = find_path(nodes, node, port, host), path_count + 1
	end
	return paths[key]
end

return placement
