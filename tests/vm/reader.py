"""Somebody who looks at a page of an application again and again, with the cookies of who is logged in."""

import http.client
import threading
import time

from nodes import DEADLINE_S, wait_for


class Reader:
    def __init__(self, browser, page, *words):
        """`words`: what stands in a good page."""
        self.browser, self.page, self.words, self.over = browser, page, words, threading.Event()
        self.good, self.bad = 0, []  # of those: (begun, status, what came)
        self.longest = 0.0
        self.thread = threading.Thread(target=self.read, daemon=True)

    def read(self):
        while not self.over.is_set():
            begun = time.monotonic()
            try:
                status, body = self.browser.ask(self.page)
            except (OSError, http.client.HTTPException) as error:
                status, body = 0, repr(error).encode()
            self.longest = max(self.longest, time.monotonic() - begun)
            if status == 200 and all(word in body for word in self.words):
                self.good += 1
            else:
                self.bad.append((begun, status, body[-400:]))
            self.over.wait(0.05)

    def reads_on(self):
        """Until a page that was asked for after this moment has come."""
        before = self.good
        wait_for(f"{self.page} is read", lambda: self.good > before + 1, 2 * DEADLINE_S)

    def __enter__(self):
        self.thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        self.thread.join()
