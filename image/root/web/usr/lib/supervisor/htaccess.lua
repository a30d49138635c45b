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

---- Without Apache: the key `htaccess-deny`
--
-- All sites wait while this runs. So a request reads only a few small files, and their verdicts are kept.

local FILE_BYTES_MAX, READS_MAX, FOLDERS_MAX, FRESH_S = 4096, 8, 2048, 2
local ALL_NAMES = { ["*"] = true, ["*.*"] = true, [".*"] = true, [".+"] = true, ["."] = true, ["^.*$"] = true, [".*\\..*"] = true }

-- Whether a section holds for "all" requests, for "some", or for "none" in Apache 2.4.
local function scope_of(name, argument)
	if name == "ifmodule" or name == "ifversion" then
		return argument:find("^[!<]") and "none" or "all"
	elseif name == "files" or name == "filesmatch" then
		return ALL_NAMES[argument:gsub("^~ ", ""):gsub("[\"']", "")] and "all" or "some"
	end
	return (name == "requireall" or name == "requireany" or name == "limit" and argument:find("get")) and "all" or "some"
end

-- "closed", "open" (it lets all clients have something), or nil.
local function verdict_of(text)
	local scopes, denies, has_exception = { "all" }, false, false
	for line in text:lower():gsub("^\xef\xbb\xbf", ""):gsub("[ \t]+", " "):gmatch("[^\r\n ][^\r\n]*") do
		local scope, name, argument = scopes[#scopes], line:match("^<(%a+) ?(.*)")
		if name then
			local inner = scope_of(name, (argument:gsub(" ?> ?$", "")))
			scopes[#scopes + 1] = (scope == "all" or inner == "none") and inner or scope
		elseif line:find("^</") then
			scopes[math.max(#scopes, 2)] = nil
		elseif line:find("^deny from all%f[%s\0]") or line:find("^require all denied") or line:find("^order allow, ?deny") then
			denies = denies or scope == "all"
		elseif scope ~= "none" and (line:find("^allow from all%f[%s\0]") or line:find("^require all granted")) then
			return "open"
		elseif scope ~= "none" and not line:find("^allow from none") then
			has_exception = has_exception or line:find("^allow ") or line:find("^require ")
		end
	end
	return denies and not has_exception and "closed" or nil
end

local new, old, count = {}, {}, 0 -- by folder; when the new table is full, it replaces the old one

local function remember(folder, entry)
	if not new[folder] then
		if count >= FOLDERS_MAX then
			new, old, count = {}, new, 0
		end
		count = count + 1 + #folder // 256
	end
	new[folder] = entry
end

local ABSENT = { [2] = true, [13] = true, [20] = true, [36] = true } -- ENOENT, EACCES, ENOTDIR, ENAMETOOLONG

-- A verdict, or "unknown".
local function look(folder, budget)
	local entry, path = new[folder] or old[folder] or { seen_s = 0 }, folder .. "/.htaccess"
	if math.abs(os.time() - entry.seen_s) < FRESH_S then
		return entry.verdict
	end
	local st, _, errno = lfs.symlinkattributes(path)
	local version = st and st.mode == "file" and st.size <= FILE_BYTES_MAX and st.ino .. " " .. st.change .. " " .. st.size
	local verdict = version and entry.verdict
	-- A second change may have the same time.
	if version and (version ~= entry.version or math.abs(entry.seen_s - st.change) <= FRESH_S) then
		budget.reads = budget.reads - 1
		if budget.reads < 0 then
			return "unknown"
		end
		local file <close>, _, why = io.open(path)
		verdict, errno = file and verdict_of(file:read(FILE_BYTES_MAX) or ""), why
	end
	if errno and not ABSENT[errno] then
		return "unknown"
	end
	remember(folder, { seen_s = os.time(), version = version, verdict = verdict })
	return verdict
end

-- `folders` lead to a file, and have no links. The last verdict counts. Returns the status of a refusal, or nil.
function htaccess.refusal(folders)
	local budget, verdict = { reads = READS_MAX }, nil
	for i = #folders, 1, -1 do
		verdict = verdict or look(folders[i], budget)
	end
	return verdict == "closed" and 403 or verdict == "unknown" and 503 or nil
end

return htaccess
