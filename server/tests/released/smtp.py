"""A mail server on loopback, with as much of SMTP as a node needs. It forwards nothing."""

from __future__ import annotations

import base64
import email
import email.policy
import threading
from collections.abc import Callable
from email.message import EmailMessage
from socketserver import StreamRequestHandler, ThreadingTCPServer

REFUSED_ADDRESS = "lost@example.com"
POLL_S = 0.02  # Every case waits this long for the server's end.


class MailServer(ThreadingTCPServer):
    """Hands each mail to `take`, with the user and the password of its connection."""

    daemon_threads = True

    def __init__(self, take: Callable[[EmailMessage, list[str]], None]):
        super().__init__(("127.0.0.1", 0), Conversation)
        self.take = take
        self.url = f"smtp://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, args=(POLL_S,), daemon=True).start()

    def stop(self) -> None:
        self.shutdown()
        self.server_close()


class Conversation(StreamRequestHandler):
    server: MailServer

    def handle(self) -> None:
        login: list[str] = []
        self.reply("220 ready")
        for line in self.rfile:
            match line.decode().split():
                case ["EHLO", *_]:
                    self.reply("250-hello\r\n250 AUTH PLAIN")
                case ["AUTH", "PLAIN", encoded]:
                    login = base64.b64decode(encoded).decode().split("\0")[1:]
                    self.reply("235 welcome")
                case ["RCPT", recipient] if REFUSED_ADDRESS in recipient:
                    self.reply("550 no such mailbox")
                case ["DATA"]:
                    self.reply("354 go on")
                    self.read_mail(login)
                case ["QUIT"]:
                    self.reply("221 bye")
                    return
                case _:
                    self.reply("250 ok")

    def read_mail(self, login: list[str]) -> None:
        text = b""
        for line in self.rfile:
            if line == b".\r\n":
                self.server.take(email.message_from_bytes(text, policy=email.policy.default), login)
                self.reply("250 taken")
                return
            text += line.removeprefix(b".")

    def reply(self, text: str) -> None:
        self.wfile.write(f"{text}\r\n".encode())
