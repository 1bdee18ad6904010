"""Slack's clients that live in an event loop: the Web API, webhooks and RTM in its first version."""

import asyncio
import contextlib
import os
import unittest
import uuid

import aiohttp
from slack_sdk import WebClient
from slack_sdk.errors import SlackApiError
from slack_sdk.http_retry.builtin_async_handlers import AsyncConnectionErrorRetryHandler, AsyncServerErrorRetryHandler
from slack_sdk.rtm import RTMClient
from slack_sdk.web.async_client import AsyncWebClient
from slack_sdk.webhook import WebhookResponse
from slack_sdk.webhook.async_client import AsyncWebhookClient

from node import STEP_MAX_S, Node
from test_day import once, patient

WORKERS = 4
# Rounds of work of each, between which the server is killed twice.
ROUNDS = 15
RETRIES = patient(AsyncConnectionErrorRetryHandler, AsyncServerErrorRetryHandler)


class Worker:
    """Somebody who remembers the messages that the server has answered."""

    def __init__(self, name, web, channel):
        self.name, self.web, self.channel, self.said = name, web, channel, []

    async def work(self, done):
        for number in range(ROUNDS):
            text = f"{self.name}, {number}"
            message = {"channel": self.channel, "text": text, "client_msg_id": str(uuid.uuid4())}
            ts = (await self.web.chat_postMessage(**message))["ts"]
            await self.web.chat_update(channel=self.channel, ts=ts, text=f"{text}, mended")
            with once("already_reacted"):
                await self.web.reactions_add(channel=self.channel, timestamp=ts, name="tada")
            self.said.append((f"{text}, mended", ["tada"], []))
            file = {"filename": "a.txt", "content": text, "initial_comment": f"{text}, as a file"}
            shared = await self.web.files_upload_v2(channel=self.channel, **file)
            self.said.append((file["initial_comment"], [], [shared["file"]["id"]]))
            done.release()


def gist(message):
    """What workers remember of a message: its text, its reactions and its files."""
    reactions = [reaction["name"] for reaction in message.get("reactions", [])]
    return message["text"], reactions, [file["id"] for file in message.get("files", [])]


class Asynchronous(unittest.IsolatedAsyncioTestCase):
    def setUp(self):
        self.node = Node()
        self.addCleanup(self.node.close)
        self.ann, self.token = self.node.user("ann")
        self.bot, self.bot_token = self.node.user("helper", "--bot")
        web = WebClient(token=self.token, base_url=self.node.api_url)
        self.channel = web.conversations_create(name="tea")["channel"]["id"]
        web.conversations_invite(channel=self.channel, users=self.bot)
        self.web = AsyncWebClient(token=self.token, base_url=self.node.api_url)

    async def test_what_is_posted_at_once_is_in_history_once_and_in_one_order(self):
        post = lambda n: self.web.chat_postMessage(channel=self.channel, text=f"m{n}")
        posted = await asyncio.gather(*map(post, range(50)))
        expected = sorted((answer["ts"], answer["message"]["text"]) for answer in posted)
        self.assertEqual(len({ts for ts, _ in expected}), 50)
        pages = await self.web.conversations_history(channel=self.channel, limit=7)
        found = [(message["ts"], message["text"]) async for page in pages for message in page["messages"]]
        self.assertEqual(found[49::-1], expected)
        with self.assertRaises(SlackApiError) as refused:
            await self.web.chat_postMessage(channel="C0000000000", text="x")
        self.assertEqual(refused.exception.response["error"], "channel_not_found")

    async def test_files_go_up_and_come_down_as_they_were(self):
        parts = [os.urandom(200_000), b"tea"]
        uploads = [{"file": part, "filename": f"{n}.bin", "title": f"part {n}"} for n, part in enumerate(parts)]
        done = await self.web.files_upload_v2(file_uploads=uploads, channel=self.channel, initial_comment="both")
        message = (await self.web.conversations_history(channel=self.channel, limit=1))["messages"][0]
        self.assertEqual(message["text"], "both")
        self.assertEqual([file["id"] for file in message["files"]], [file["id"] for file in done["files"]])
        bearer = {"Authorization": f"Bearer {self.token}"}
        async with aiohttp.ClientSession(headers=bearer) as session:
            for file, part in zip(done["files"], parts, strict=True):
                async with session.get(file["url_private_download"]) as answer:
                    self.assertTrue(await answer.read() == part, f"{file['title']} as it was")

    async def test_a_webhook_posts(self):
        where = ["--workspace", "demo", "--channel", self.channel, "--user", self.bot]
        hook = AsyncWebhookClient(self.node.admin("webhook", "create", *where))
        blocks = [{"type": "divider", "block_id": "b"}]
        answer = await hook.send(text="disk full", blocks=blocks)
        self.assertEqual((answer.status_code, answer.body), (200, "ok"))
        message = (await self.web.conversations_history(channel=self.channel, limit=1))["messages"][0]
        self.assertEqual((message["text"], message["blocks"], message["user"]), ("disk full", blocks, self.bot))

    async def test_a_bot_of_the_first_rtm_client_hears_and_says(self):
        connected, said = asyncio.Event(), asyncio.Queue()

        @RTMClient.run_on(event="hello")
        async def greet(**payload):
            connected.set()

        @RTMClient.run_on(event="message")
        async def answer(data, web_client, rtm_client, **payload):
            if data.get("text") == "ping":
                await web_client.chat_postMessage(channel=data["channel"], thread_ts=data["ts"], text="pong")
                message = {"type": "message", "channel": data["channel"], "text": "pong to all"}
                await rtm_client.send_over_websocket(payload=message)

        # What answers a message has no type.
        @RTMClient.run_on(event="Unknown")
        async def keep(data, **payload):
            said.put_nowait(data)

        loop = asyncio.get_running_loop()
        rtm = RTMClient(token=self.bot_token, base_url=self.node.api_url, run_async=True, loop=loop)
        life = rtm.start()
        await asyncio.wait_for(connected.wait(), STEP_MAX_S)
        ping = await self.web.chat_postMessage(channel=self.channel, text="ping")
        answered = await asyncio.wait_for(said.get(), STEP_MAX_S)
        self.assertEqual((answered["ok"], answered["text"]), (True, "pong to all"))
        newest = (await self.web.conversations_history(channel=self.channel, limit=1))["messages"][0]
        self.assertEqual((newest["ts"], newest["user"]), (answered["ts"], self.bot))
        thread = (await self.web.conversations_replies(channel=self.channel, ts=ping["ts"]))["messages"]
        self.assertEqual([message["text"] for message in thread], ["ping", "pong"])
        await rtm.async_stop()
        await asyncio.wait_for(life, STEP_MAX_S)

    async def test_what_a_webhook_is_answered_is_there_though_the_server_is_killed(self):
        where = ["--workspace", "demo", "--channel", self.channel, "--user", self.bot]
        hook = AsyncWebhookClient(self.node.admin("webhook", "create", *where), retry_handlers=RETRIES)
        texts = {f"disk {n} is full" for n in range(60)}

        async def send(text: str) -> WebhookResponse:
            # A starting node answers 503, and this client consults its retry handlers for no status but 429.
            while (answer := await hook.send(text=text)).status_code == 503:
                await asyncio.sleep(int(answer.headers["Retry-After"]))
            return answer

        posts = [asyncio.create_task(asyncio.wait_for(send(text), STEP_MAX_S)) for text in texts]
        await asyncio.wait(posts, return_when=asyncio.FIRST_COMPLETED)
        await asyncio.to_thread(self.node.kill)
        await asyncio.to_thread(self.node.start)
        self.assertEqual({answer.body for answer in await asyncio.gather(*posts)}, {"ok"})
        # One whose answer was lost is there twice: a webhook takes no key.
        history = await self.web.conversations_history(channel=self.channel, limit=200)
        self.assertLessEqual(texts, {message["text"] for message in history["messages"]})

    async def test_what_was_answered_is_there_once_and_heard_while_the_server_is_killed_twice(self):
        connected, heard = asyncio.Queue(), set()

        @RTMClient.run_on(event="hello")
        async def begin(**payload):
            connected.put_nowait(True)

        @RTMClient.run_on(event="message")
        async def hear(data, **payload):
            heard.add(data.get("message", data)["ts"])

        listening = asyncio.create_task(self.listen())
        await asyncio.wait_for(connected.get(), STEP_MAX_S)
        web = AsyncWebClient(token=self.token, base_url=self.node.api_url, retry_handlers=RETRIES)
        first = (await web.chat_postMessage(channel=self.channel, text="all are here"))["ts"]
        workers, done = [Worker(f"worker-{n}", web, self.channel) for n in range(WORKERS)], asyncio.Semaphore(0)
        working = asyncio.gather(*(worker.work(done) for worker in workers))
        for _ in range(2):
            for _ in range(WORKERS * ROUNDS // 3):
                await done.acquire()
            people = await web.users_list(limit=1)
            await asyncio.to_thread(self.node.kill)
            await asyncio.to_thread(self.node.start)
            names = [user["name"] async for page in people for user in page["members"]]
            self.assertEqual(sorted(names), ["admin", "ann", "helper"], "pages that were begun before the kill")
            await asyncio.wait_for(connected.get(), STEP_MAX_S)
        await working
        pages = await web.conversations_history(channel=self.channel, oldest=first, limit=50)
        found = [message async for page in pages for message in page["messages"]]
        self.assertEqual(sorted(map(gist, found)), sorted(said for worker in workers for said in worker.said))
        # RTM replays nothing: what was said before the client was back, it has from the history.
        last = (await web.chat_postMessage(channel=self.channel, text="all are back"))["ts"]
        async with asyncio.timeout(STEP_MAX_S):
            while last not in heard:
                await asyncio.sleep(0.05)
        there = {first, last, *(message["ts"] for message in found)}
        self.assertLessEqual(heard, there, "nothing is heard that is not there")
        listening.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await listening

    async def listen(self):
        """The first RTM client comes back by itself where a connection is lost, and ends where there is no server."""
        loop = asyncio.get_running_loop()
        while True:
            rtm = RTMClient(token=self.bot_token, base_url=self.node.api_url, run_async=True, loop=loop)
            with contextlib.suppress(aiohttp.ClientError):
                await rtm.start()
            await asyncio.sleep(0.2)


if __name__ == "__main__":
    unittest.main()
