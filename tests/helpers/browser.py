"""A visitor with cookies, who fills in the forms that he is shown. No scripts."""

import html.parser
import http.cookiejar
import urllib.error
import urllib.parse
import urllib.request
import uuid


class Forms(html.parser.HTMLParser):
    """All forms of a page: (action, {field: what it says already})."""

    def __init__(self, text):
        super().__init__()
        self.found, self.area = [], None
        self.feed(text)

    def handle_starttag(self, tag, attrs):
        attrs = dict(attrs)
        name = attrs.get("name")
        if tag == "form":
            self.found.append((attrs.get("action") or "", {}))
        elif not name or not self.found:
            return
        elif tag == "textarea":
            self.area = name
            self.fields[name] = ""
        elif tag == "input" and (attrs.get("type") not in ("checkbox", "radio", "submit") or "checked" in attrs):
            self.fields[name] = attrs.get("value", "on" if "checked" in attrs else "") or ""

    @property
    def fields(self):
        return self.found[-1][1]

    def handle_data(self, data):
        if self.area:
            self.fields[self.area] += data

    def handle_endtag(self, tag):
        if tag == "textarea":
            self.area = None


class Browser:
    def __init__(self, top, timeout):
        self.top, self.timeout = top, timeout
        self.cookies = http.cookiejar.CookieJar()
        self.opener = urllib.request.build_opener(urllib.request.HTTPCookieProcessor(self.cookies))

    def ask(self, path, data=None, kind="application/x-www-form-urlencoded", headers=None):
        """(status, body), redirects followed."""
        request = urllib.request.Request(urllib.parse.urljoin(self.top, path), data, headers or {})
        if data is not None:
            request.add_header("Content-Type", kind)
        try:
            with self.opener.open(request, timeout=self.timeout) as answer:
                return answer.status, answer.read()
        except urllib.error.HTTPError as error:
            return error.code, error.read()

    def page(self, path):
        status, body = self.ask(path)
        text = body.decode("utf-8", "replace")
        assert status == 200, f"{path}: {status}\n{text}"
        return text

    def submit(self, path, wanted, fields, files=None):
        """Fills in the form of that page which has the field `wanted`. A file is (name, bytes). The next page."""
        return self.send(path, self.page(path), wanted, fields, files)

    def send(self, path, page, wanted, fields, files=None):
        """Likewise, of a page that he has got already. Where no field is wanted, its first form."""
        forms = [form for form in Forms(page).found if wanted is None or wanted in form[1]]
        assert forms, f"{path} has no form with a field \"{wanted}\"\n{page}"
        action, shown = forms[0]
        where = urllib.parse.urljoin(path, action)
        shown = {**shown, **fields}
        if files:
            mark = uuid.uuid4().hex
            parts = [f'--{mark}\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n'.encode()
                     for name, value in shown.items() if name not in files]
            parts += [f'--{mark}\r\nContent-Disposition: form-data; name="{name}"; filename="{file}"\r\n'
                      "Content-Type: application/octet-stream\r\n\r\n".encode() + content + b"\r\n"
                      for name, (file, content) in files.items()]
            whole = b"".join(parts) + f"--{mark}--\r\n".encode()
            status, body = self.ask(where, whole, f"multipart/form-data; boundary={mark}")
        else:
            status, body = self.ask(where, urllib.parse.urlencode(shown).encode())
        text = body.decode("utf-8", "replace")
        assert status == 200, f"{where}: {status}\n{text}"
        return text
