-- A site's keys `redirect`, `https`, `header`, `hsts` and `cache`. services/web/lighttpd/rules.h describes the text of the rules.
--
-- lighttpd alone runs this script before both runs of served.lua, and again before the response. behind.lua loads it as a library.

local function build()
	local rules, known = {}, {}

	function rules.of(text)
		local name = text:match("^name=(%S+)")
		if not known[name] or known[name].text ~= text then
			local site = { text = text, redirect = {}, header = {} }
			for key, value in text:gmatch("([%w-]+)=(%S*)") do
				value = value:gsub("%%(%x%x)", function(hex) return string.char(tonumber(hex, 16)) end)
				if type(site[key]) == "table" then
					table.insert(site[key], value)
				else
					site[key] = value
				end
			end
			known[name] = site
		end
		return known[name]
	end

	local function moved_path(from, to, target)
		if from:sub(-1) == "*" then
			return target:sub(1, #from - 1) == from:sub(1, -2) and (to:sub(-1) == "*" and to:sub(1, -2) .. target:sub(#from) or to)
		end
		local path, query = target:match("^([^?]*)%??(.*)$")
		if from == target or from == path and query == "" then
			return to
		elseif from == path then
			local place, fragment = to:match("^([^#]*)(.*)$")
			return place .. (place:find("?", 1, true) and "&" or "?") .. query .. fragment
		end
	end

	-- The new address, or nil. errors.lua understands "302:" before it.
	local function location_of(site, attr)
		local host, target, found = (attr["uri.authority"] or ""):gsub(":%d*$", ""), attr["request.uri"], nil
		if attr["uri.path"]:find("^/%.well%-known/acme%-challenge/") then
			return nil -- a certificate authority must get its token here, wherever the site has moved
		elseif site.https and attr["uri.scheme"] == "http" then
			return "https://" .. (host == "" and site.name or host) .. target
		end
		for i = 1, #site.redirect, 2 do
			local from, to = site.redirect[i], site.redirect[i + 1]
			if from == host then
				return (to:find("^302:") and "302://" .. to:sub(5) or "//" .. to) .. target
			end
			found = found or moved_path(from, to, target)
		end
		return found
	end

	-- Whether the request is redirected. Its status must then be 301.
	function rules.redirect(r, site)
		local location = (site.https or site.redirect[1]) and location_of(site, r.req_attr)
		if location then
			r.resp_header["Location"] = location
		end
		return location
	end

	local READING = { GET = true, HEAD = true, OPTIONS = true }
	local ASSETS = { ["text/css"] = true, ["text/javascript"] = true, image = true, font = true, audio = true, video = true }

	function rules.set_headers(r, site)
		local header = r.resp_header
		r.req_env["RESPONSE_OF"], r.req_env["LIMITS_CLIENTS"] = site.name, site["client-requests"] -- for compression.lua
		for _, line in ipairs(site.header) do
			local name, value = line:match("^([^:]+):%s*(.*)$")
			header[name] = value
		end
		if site.hsts and r.req_attr["uri.scheme"] == "https" then
			header["Strict-Transport-Security"] = header["Strict-Transport-Security"] or "max-age=" .. site.hsts
		end
		if site.cache and r.req_item.http_status < 300 and READING[r.req_attr["request.method"]] then
			local type, kind = (header["Content-Type"] or ""):match("^((%a*)[^;]*)")
			if ASSETS[type] or ASSETS[kind] then
				header["Cache-Control"] = header["Cache-Control"] or "max-age=" .. site.cache
			end
		end
	end

	local by_root = {}

	-- served.lua removes the header Site-Rules. The environment names the site until the request has a document root: PHP must not see it.
	function rules.run(r)
		local root = #(r.req_attr["physical.rel-path"] or "") > 0 and r.req_attr["physical.doc-root"]:gsub("(/srv/[^/]+).*", "%1", 1) -- of any host-root
		local site = known[r.req_env["SITE_NAME"]] or by_root[root]
		if r.req_item.http_status ~= 0 then
			return site and rules.set_headers(r, site) or 0
		elseif root then
			by_root[root], r.req_env["SITE_NAME"] = site, nil
			return 0
		end
		site = rules.of(r.req_header["Site-Rules"])
		r.req_env["SITE_NAME"] = site.name
		return rules.redirect(r, site) and 301 or 0
	end

	return rules
end

_G.web_rules = _G.web_rules or build()
return ... == "library" and _G.web_rules or _G.web_rules.run(lighty.r)
