-- Gives nginx the certificate for a TLS handshake. To parse one takes longer than the handshake, and nginx 1.26 would do it each time.
-- The file is still read each time, so a new certificate needs no reload. From 1.27.4 on, ssl_certificate_cache can replace this script.

local ssl = require("ngx.ssl")
local parsed = require("resty.lrucache").new(256) -- by the file's text

local function read(path)
	local file = assert(io.open(path))
	local text = file:read("*a")
	file:close()
	return text
end

-- A script cannot use nginx's variables before there is a request. So it reads their maps, in which a name begins with a backslash.
local function read_maps(text)
	local sites = {}
	for _, variable in ipairs({ "site", "site_by_wildcard" }) do
		for name, site in text:match("%$" .. variable .. " (%b{})"):gmatch("(%S+) (%S+);") do
			sites[name:gsub("^\\+", "\\"):lower()] = site
		end
	end
	return sites
end

-- By name: services/operation/move/identity.h.
local function read_identities(text)
	local form = "-----BEGIN CERTIFICATE-----\n%s\n-----END CERTIFICATE-----\n-----BEGIN PRIVATE KEY-----\n%s\n-----END PRIVATE KEY-----\n"
	local identities = {}
	for name, certificate, key in (text:match("%$move_identities (%b{})") or ""):gmatch("(%x+%.invalid):([^:]+):([^,]+)") do
		identities[name] = form:format(certificate, key)
	end
	return identities
end

local settings = read("/run/nginx-sites/sites.conf")
local sites, identities = read_maps(settings), read_identities(settings)

return function()
	local host = (ssl.server_name() or ""):lower()
	local site = sites["\\" .. host] or sites["\\*" .. (host:match("^[^.]+(%..+)$") or "")] or sites.default
	local text = identities[host] or read("/run/https/" .. site .. ".pem")
	local pair = parsed:get(text)
	if not pair then
		pair = { chain = assert(ssl.parse_pem_cert(text)), key = assert(ssl.parse_pem_priv_key(text)) }
		parsed:set(text, pair)
	end
	assert(ssl.set_cert(pair.chain))
	assert(ssl.set_priv_key(pair.key))
end
