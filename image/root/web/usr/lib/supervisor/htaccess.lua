-- A library of served.lua: what a web node knows of .htaccess files.

local lfs = require("lfs")
local htaccess = {}

---- With Apache

local WILDCARDS = { ["*"] = "[^/]*", ["**"] = ".*", ["**/"] = "(?:.*/)?" }

local function escaped(text)
	return (text:gsub("[^%w/_-]", function(c) return ("\\x%02x"):format(c:byte()) end))
end

local function expression(list, choices)
	for path in pairs(list.paths) do
		choices[#choices + 1] = escaped(path)
	end
	for _, parts in ipairs(list) do
		local texts = {}
		for i, part in ipairs(parts) do
			texts[i] = i % 2 == 0 and WILDCARDS[part] or escaped(part)
		end
		choices[#choices + 1] = table.concat(texts)
	end
	return choices[1] and "^(?:" .. table.concat(choices, "|") .. ")(?:/|$)" or nil
end

-- The regular expressions of the files that this request may not get, and not run. `password` is the one that its client has given.
function htaccess.guards(site, password)
	local owner = password or site
	if not owner.guards then
		local locked = {}
		for _, entry in ipairs(site.passwords) do
			if not password or (password.folded .. "/"):sub(1, #entry.folded + 1) ~= entry.folded .. "/" then
				locked[#locked + 1] = escaped(entry.folded)
			end
		end
		owner.guards = { expression(site.closed, locked), expression(site["no-php"], {}) }
	end
	return owner.guards[1], owner.guards[2]
end

---- Without Apache
--
-- All sites wait while this runs. So a request reads only a few small files, and their rules are kept.

local rules = loadfile("/usr/lib/supervisor/access-rules.lua", "t", _ENV)()
local FILE_BYTES_MAX, READ_BYTES_MIN, FRESH_S = 32768, 4096, 2 -- a request begins no read after FILE_BYTES_MAX
local REQUEST_COST_MAX, KEPT_COST_MAX = 2048, 16384
local NONE, UNREADABLE = rules.parse(""), "require readable"

local new, old, kept = {}, {}, 0 -- by folder; when the new table is full, it replaces the old one

local function remember(folder, entry)
	if not new[folder] or new[folder].rules ~= entry.rules then
		if kept >= KEPT_COST_MAX then
			new, old, kept = {}, new, 0
		end
		kept = kept + 4 + #folder // 64 + entry.rules.cost
	end
	new[folder] = entry
end

local EACCES = 13
local ABSENT = { [2] = true, [20] = true, [36] = true } -- ENOENT, ENOTDIR, ENAMETOOLONG

-- The text of a file, or nil and errno.
local function read(path, st)
	if st.mode ~= "file" or st.size > FILE_BYTES_MAX then
		return UNREADABLE
	end
	local file <close>, _, errno = io.open(path)
	if not file then
		return nil, errno
	end
	local text, _, why = file:read(FILE_BYTES_MAX)
	return text or not why and "" or nil, why
end

-- The rules of a folder. Nil: they cannot be had just now.
local function look(folder, budget)
	local entry, path = new[folder] or old[folder] or { seen_s = 0 }, folder .. "/.htaccess"
	if math.abs(os.time() - entry.seen_s) < FRESH_S then
		return entry.rules
	end
	local st, _, errno = lfs.symlinkattributes(path)
	local version, found, text = st and st.ino .. " " .. st.change .. " " .. st.size, st and entry.rules or NONE, nil
	-- A second change may have the same time.
	if st and (version ~= entry.version or math.abs(entry.seen_s - st.change) <= FRESH_S) then
		if budget.bytes >= FILE_BYTES_MAX then
			return nil
		end
		text, errno = read(path, st)
		budget.bytes, found = budget.bytes + math.max(#(text or ""), READ_BYTES_MIN), NONE
	end
	if text or errno == EACCES then
		found = rules.parse(text or UNREADABLE)
		found = found.cost <= REQUEST_COST_MAX and found or rules.parse(UNREADABLE)
		found.path = path
	elseif errno and not ABSENT[errno] then
		return nil
	end
	remember(folder, { seen_s = os.time(), version = version, rules = found })
	return found
end

-- For the service web-limits, which raises the alarm.
local function report(file)
	local site, path = file.path:gsub("/srv/%.at%-[^/]+", "/srv", 1):match("/srv/([^/]+)(.*)$")
	local note <close> = file.reported_s ~= os.time() and io.open("/run/access-log/." .. site .. ".htaccess", "w")
	file.reported_s = os.time()
	return note and note:write(path)
end

local function facts_of(r, name, password)
	local attr, header = r.req_attr, r.req_header
	return { name = name:match("^.*/(.*)$") or "", request_method = attr["request.method"], remote_addr = attr["request.remote-addr"],
		query_string = attr["request.orig-uri"]:match("%?(.*)") or "", http_user_agent = header["User-Agent"] or "",
		the_request = attr["request.method"] .. " " .. attr["request.orig-uri"] .. " HTTP/1.1", http_referer = header["Referer"] or "",
		http_cookie = header["Cookie"] or "", password = password and "yes" or "" }
end

-- `folders` lead from the document root to the file `name`, and have no links. `rest` is the path info. `password`: the client will be
-- asked for one. Returns the status of a refusal, or nil.
function htaccess.refusal(folders, name, rest, password)
	local budget, files, cost, refuser = { bytes = 0 }, {}, 0, nil
	for i, folder in ipairs(folders) do
		files[i] = look(folder, budget)
		if not files[i] then
			return 503
		end
		cost = cost + files[i].cost
		refuser = refuser or cost > REQUEST_COST_MAX and files[i]
	end
	name = name or lighty.r.req_attr["uri.path"]
	refuser = refuser or cost > 0 and rules.refuser(files, name .. (rest or ""), facts_of(lighty.r, name, password))
	if refuser and (refuser.vague or cost > REQUEST_COST_MAX) then
		report(refuser)
	end
	return refuser and 403 or nil
end

return htaccess
