-- The access rules of a .htaccess, for a site without Apache. A pure library of htaccess.lua.
--
-- A denial holds for at least the requests that Apache would refuse: a condition that is not understood counts as true. A file that may
-- close more than Apache would is `vague`. Everything is compared in lower case.

local rules = {}

---- Regular expressions, as lists of globs: all sites would wait for one that backtracks

local ANY, BEGIN, END, GUESS = "\0", "\1", "\2", "\3" -- GUESS matches as ANY does, where the expression matches less
local ATOMS = { ["^"] = BEGIN, ["$"] = END, ["."] = GUESS }
local WORK_MAX, SEARCHED_BYTES_MAX = 20000, 1 << 20 -- for one file, and for one request

local function product(file, heads, tails)
	local all = {}
	for _, head in ipairs(heads) do
		for _, tail in ipairs(tails) do
			file.work = file.work + 1 + (#head + #tail) // 64
			assert(file.work < WORK_MAX)
			all[#all + 1] = head .. tail
		end
	end
	return all
end

-- Reads up to the end of a group. Returns its globs and the next position. Raises an error for unknown syntax.
local function expand(file, regex, at)
	local all, heads = {}, { "" }
	while true do
		local c, escaped = assert(regex:match("^(.?)(.?)", at))
		local tails, after = { ATOMS[c] or c }, at + 1
		if c == "" or c == ")" or c == "|" then
			table.move(heads, 1, #heads, #all + 1, all)
			if c ~= "|" then
				return all, after
			end
			heads, tails = { "" }, { "" }
		elseif c == "(" then
			local kind = escaped == "?" and assert(regex:match("^%?i?[:!=]", after)) or ""
			tails, after = expand(file, regex, after + #kind)
			tails = kind:find("[!=]") and { GUESS } or tails
		elseif c == "[" then
			tails, after = { GUESS }, assert(regex:match("^%^?.[^%]]*%]()", after))
			assert(not regex:sub(at + 1, after - 1):find("%[:") and regex:sub(after - 2, after - 2) ~= "\\")
		elseif c == "\\" then
			tails, after = { escaped:find("[bdsw]") and GUESS or assert(escaped:match("%W")) }, at + 2
		end
		local repeats = regex:match("^[?*+][?+]?", after) or regex:match("^{[%d,]+}[?+]?", after) or ""
		if repeats:find("^%?") then
			tails[#tails + 1] = ""
		elseif repeats ~= "" then
			tails = { c == "." and repeats:find("^[*+]") and ANY or GUESS }
		end
		heads, at = product(file, heads, tails), after + #repeats
	end
end

-- A test holds if one of its globs matches its subject, or else if its `otherwise` holds.
local function test_of(file, subject, regex)
	local known, test = pcall(expand, file, regex:gsub("%(%?i%)", ""), 1)
	test = known and not regex:find("^!") and test or { GUESS }
	for i, glob in ipairs(test) do
		test[i] = glob:gsub("\1[\0\1\3]*", function(run) return run:match("^.*(\1.*)") end):gsub("\2[\0\2\3]*", END)
		file.cost, file.vague = file.cost + 1 + #glob // 32, file.vague or glob:find(GUESS)
	end
	test.subject = subject
	return test
end

local function holds(test, request, is_grant)
	local subject = request[test.subject]
	for _, glob in ipairs(test) do
		request.searched = request.searched + #subject * (1 + #glob // 32)
		if request.searched > SEARCHED_BYTES_MAX then
			return not is_grant
		end
		local at = not (is_grant and glob:find(GUESS)) and 0
		for part in glob:gmatch("[^\0\3]+") do
			at = at and select(2, subject:find(part, at + 1, true))
		end
		if at then
			return not test.negated
		end
	end
	return test.negated or test.otherwise and holds(test.otherwise, request)
end

---- Directives

local OF_CONDITIONS = { "request_uri", "query_string", "request_method", "the_request", "remote_addr", "http_user_agent", "http_referer",
	"http_cookie" }
local PRESENT = { "authz_core", "authz_host", "access_compat", "rewrite" } -- the modules that each Apache 2.4 has

local function is_among(list, text, before, after)
	for _, word in ipairs(list) do
		if text:find(before .. word .. after) then
			return word
		end
	end
end

local function words_of(line)
	local words, at = {}, 1
	line = line:gsub("\\(.)", { ['"'] = ".", ["'"] = ".", [" "] = ".", ["\\"] = not line:find("^rewrite") and "\\" })
	while line:find("%S", at) do
		local quote, from = line:match("^ ?([\"']?)()", at)
		local after = line:find(quote == "" and " " or quote, from, true) or #line + 1
		words[#words + 1], at = line:sub(from, after - 1), after + 1
	end
	return words
end

-- The scope inside a section. Apache merges each <Files> after all folders, as a `group` of its own.
local function enter(file, outer, words)
	local scope = { name = outer.name, method = outer.method, group = outer.group, skipped = outer.skipped, uncertain = outer.uncertain }
	local kind, argument = words[1], words[2] or ""
	if kind == "files" or kind == "filesmatch" then
		local wildcards = not argument:find("%[") and argument:gsub("%p", function(c) return c == "*" and ".*" or c == "?" and "." or "\\" .. c end)
		local regex = argument == "~" and words[3] or kind == "filesmatch" and argument or wildcards and "^" .. wildcards .. "$" or "."
		file.groups = file.groups + 1
		scope.name, scope.group = test_of(file, "name", regex), { number = file.groups }
	elseif kind == "limit" or kind == "limitexcept" then
		scope.method = test_of(file, "method", "^(" .. table.concat(words, "|", 2):gsub("[^%a|]", ""):gsub("head", "get") .. ")$")
		scope.method.negated = kind == "limitexcept" and scope.method[1] ~= GUESS
	elseif kind == "ifmodule" and is_among(PRESENT, argument, "^!.*", "") or kind == "ifversion" and table.concat(words):find("<=?2%.[0-4]$") then
		scope.skipped = true
	elseif not (kind == "ifmodule" and not argument:find("^!") or kind == "ifversion" or kind == "requireall" or kind == "requireany") then
		scope.uncertain = true
	end
	return scope
end

-- A rule is a list of tests, all of which must hold. Within a `group`, denials of `phase` 0 come before grants, and those of 2 after them.
-- `family`: "all" for a denial of everybody, "allow" and "require" for Apache's two kinds of access rules, "other" for the rest.
local function add(file, scope, family, rule)
	rule.family, rule.group = family, scope.group
	rule[#rule + 1] = scope.name
	rule[#rule + 1] = scope.method
	file.cost, file.vague = file.cost + 3, file.vague or scope.uncertain
	for _, test in ipairs(rule) do
		file.cost = file.cost + #test
	end
	file[#file + 1] = not (rule.grants and scope.uncertain) and rule or nil
end

-- The test for a list of banned clients.
local function addresses(file, words, first)
	local choices = {}
	for i = first, #words do
		local octets, bits = words[i]:match("^([%d.]+)/?(%d?%d?)$")
		local prefix = octets and (octets .. "."):match("^" .. ("%d+%."):rep(bits == "" and select(2, octets:gsub("%d+", "")) or bits // 8))
		prefix = prefix or words[i]:find("^[23]%x%x%x:") and not words[i]:find("/1?%d$") and words[i]:sub(1, 5)
		choices[#choices + 1] = "^" .. (prefix or ""):gsub("%.", "\\.")
		file.vague = file.vague or bits ~= ""
	end
	return test_of(file, "client", table.concat(choices, "|"))
end

local function add_access(file, scope, words)
	local text = table.concat(words, " ") .. " "
	if text:find("^order allow") or text:find("^order mutual") then
		scope.group.denial_wins = true
		add(file, scope, "all", { phase = 0 })
	elseif text:find("^allow from all ") or text:find("^require all granted ") then
		add(file, scope, words[1], { phase = 1, grants = true })
	elseif text:find("^deny from all ") or text:find("^require all denied ") then
		add(file, scope, "all", { phase = words[1] == "require" and 2 or nil })
	elseif text:find("^deny ") then
		add(file, scope, "allow", { addresses(file, words, 3) })
	elseif text:find("^require not ip ") then
		add(file, scope, "require", { addresses(file, words, 4), phase = 2 })
	elseif text:find("^satisfy any ") then
		scope.group.any_grant_wins, file.vague = not scope.uncertain, true
	elseif text:find("^allow ") and not text:find("^allow from none ") then
		file.vague = true
	elseif text:find("^require ") or text:find("^sslrequire") then
		file.vague = true
		local has_no_password = words[2] == "valid-user" and test_of(file, "password", "^$") or nil
		add(file, scope, words[1] == "require" and "require" or "other", { has_no_password, phase = 2 })
	end
end

-- A rule denies by its status, or by a redirect of the clients that lack a cookie or an address.
local function add_rewrite(file, scope, words, conditions)
	local flags, rule, either = (words[4] or ""):gsub("[%[%] ]", ","), {}, nil
	local denies = is_among({ "f", "forbidden", "g", "gone", "r=[45]%d%d", "redirect=[45]%d%d" }, flags, ",", ",")
	local redirects = flags:find(",r[,=e]") or (words[3] or ""):find("^https?://")
	for _, condition in ipairs(conditions) do
		denies = denies or redirects and condition[3]:find("^!") and is_among({ "cookie", "remote_" }, condition[2], "", "")
	end
	if not denies then
		return
	end
	for _, condition in ipairs(conditions) do
		local subject = not condition[3]:find("^[-=<>]") and is_among(OF_CONDITIONS, condition[2], "^%%{", "}$")
		local test = test_of(file, subject or "name", subject and condition[3] or "")
		test.otherwise, either = either, (condition[4] or ""):find("%f[%a]or") and test or nil
		rule[#rule + 1] = not either and test or nil
	end
	rule[#rule + 1], file.vague = test_of(file, "rest", words[2]), true
	add(file, scope, "other", rule)
end

local function add_other(file, scope, words)
	local status = words[2]:find("^[45]%d%d$") or words[2] == "gone"
	if status and words[1] == "redirectmatch" then
		add(file, scope, "other", { test_of(file, "request_uri", words[3] or "") })
	elseif status and words[1] == "redirect" then
		add(file, scope, "other", { test_of(file, "request_uri", "^" .. (words[3] or ""):gsub("%p", "\\%0") .. "(/|$)") })
	elseif words[1]:find("^php_") and words[2] == "engine" and words[3] ~= "on" and words[3] ~= "1" then
		add(file, scope, "other", { test_of(file, "name", "\\.php$") })
	end
end

local function rank(rule)
	return 3 * rule.group.number + (rule.phase or rule.group.denial_wins and 2 or 0)
end

-- A list of rules. Its `cost` measures their memory, and the time of one decision.
function rules.parse(text)
	local file, scopes, conditions = { work = 0, cost = 0, groups = 0 }, { { group = { number = 0 } } }, {}
	text = text:lower():gsub("^\xef\xbb\xbf", ""):gsub("\\\r?\n", ""):gsub("[\0-\9\11\12\14- ]+", " ")
	for line in text:gmatch("[^\r\n ][^\r\n]*") do
		local scope, section = scopes[#scopes], line:match("^<(.*)>")
		local words = words_of(section or line:find("^[#<]") and "" or line)
		if line:find("^</") then
			scopes[math.max(#scopes, 2)] = nil
		elseif line:find("^<") then
			scopes[#scopes + 1] = enter(file, scope, words)
		elseif words[1] == "rewritecond" then
			conditions[#conditions + 1] = words[3] and not scope.skipped and not scope.uncertain and words or nil
		elseif words[1] == "rewriterule" and words[2] and not scope.skipped then
			add_rewrite(file, scope, words, conditions)
			conditions = {}
		elseif words[1] and not scope.skipped then
			words[2] = words[2] or ""
			add_access(file, scope, words)
			add_other(file, scope, words)
		end
	end
	table.sort(file, function(a, b) return rank(a) < rank(b) end)
	return file
end

---- A decision

local function apply(closed, file, request, of_files)
	for _, rule in ipairs(file) do
		local applies = of_files == (rule.group.number > 0)
		for _, test in ipairs(rule) do
			applies = applies and holds(test, request, rule.grants)
		end
		if applies and rule.grants then
			closed.all, closed[rule.family], closed[rule.group.any_grant_wins and "require" or "all"] = nil, nil, nil
		elseif applies then
			closed[rule.family] = file
		end
	end
end

-- `files` are the rules of the folders on the way to `path`, from the top. `facts` has a text for each of OF_CONDITIONS but the first, the
-- `name` of the file, and a `password` that is empty unless that key holds. Returns the one of `files` that refuses the request, or nil.
function rules.refuser(files, path, facts)
	local request, closed = { searched = 0 }, {}
	facts.request_uri, facts.client = path, facts.remote_addr:gsub("^::ffff:", "") .. "."
	facts.method = facts.request_method == "HEAD" and "GET" or facts.request_method
	for subject, text in pairs(facts) do
		request[subject] = BEGIN .. text:lower() .. END
	end
	for _, of_files in ipairs({ false, true }) do
		local slash = 1
		for _, file in ipairs(files) do
			request.rest = file[1] and BEGIN .. path:sub(slash + 1):lower() .. END
			apply(closed, file, request, of_files)
			slash = path:find("/", slash + 1, true) or #path
		end
	end
	return closed.other or closed.require or closed.allow or closed.all
end

return rules
