"""Generates the history of a company's chat, and writes its state as an export of Mattermost or Slack."""

import dataclasses
import json
import random

START_MS = 1_700_000_000_000
TEAM, OTHER_TEAM = "north", "south"


@dataclasses.dataclass
class Person:
    number: int
    name: str
    kind: str
    is_deactivated: bool = False
    is_in_team: bool = True


@dataclasses.dataclass
class Post:
    author: Person
    text: str
    ms: int
    parent: Post | None = None
    edited_ms: int = 0
    is_deleted: bool = False


@dataclasses.dataclass
class Conversation:
    number: int
    kind: str
    members: list[Person]
    posts: list[Post] = dataclasses.field(default_factory=list)

    def living(self) -> list[Post]:
        return [post for post in self.posts if not post.is_deleted]


class History:
    """Nobody regains access, because an import only reports that. The first person never changes."""

    def __init__(self, seed: int, has_teams: bool) -> None:
        self.random = random.Random(seed)
        self.has_teams = has_teams
        self.ms = START_MS
        self.people: list[Person] = []
        self.conversations = [Conversation(0, "public", [])]
        # The posts that introduce a person. They are never deleted, as Mattermost's notices of joins.
        self.kept: set[str] = set()

        for kind in ("member", "member", "member", "guest", "guest", "bot"):
            self.add_person(kind)
        for kind in ("public", "private", "private", "direct", "direct"):
            self.add_conversation(kind)

    def tick(self) -> int:
        self.ms += 1000
        return self.ms

    def present(self) -> list[Person]:
        return [person for person in self.people if person.is_in_team and not person.is_deactivated]

    def add_person(self, kind: str = "") -> None:
        person = Person(len(self.people), f"p{len(self.people)}", kind or self.random.choice(["member", "guest"]))
        self.people.append(person)

        if person.kind == "bot":
            where = Conversation(len(self.conversations), "direct", [self.people[0], person])
            self.conversations.append(where)
        else:
            where = self.conversations[0]
            where.members.append(person)
        self.kept.add(self.write(where, person).text)

    def add_conversation(self, kind: str = "") -> None:
        kind = kind or self.random.choice(["public", "private", "direct"])
        people = [person for person in self.present() if person.kind != "bot"]
        members = self.random.sample(people, min(len(people), self.random.randint(2, 3)))
        numbers = {member.number for member in members}
        if kind != "direct" or all({m.number for m in other.members} != numbers for other in self.conversations):
            self.conversations.append(Conversation(len(self.conversations), kind, members))

    def write(self, where: Conversation, author: Person, parent: Post | None = None) -> Post:
        ms = self.tick()
        where.posts.append(Post(author, f"text{ms}", ms, parent))
        return where.posts[-1]

    def step(self) -> None:
        where = self.random.choice(self.conversations)
        person = self.random.choice(self.people[1:])
        post = self.random.choice(where.living() or [None])
        authors = [member for member in where.members if member in self.present()]
        is_channel = where.kind != "direct"

        weights = {"post": 12, "edit": 3, "delete": 2, "join": 2, "leave": 3, "rename": 2}
        weights |= {"person": 1, "conversation": 1, "deactivate": 0.4, "demote": 0.4, "leave_team": 0.4}
        match self.random.choices(list(weights), list(weights.values()))[0]:
            case "post" if authors:
                parent = post.parent or post if post and self.random.random() < 0.4 else None
                self.write(where, self.random.choice(authors), parent)
            case "edit" if post:
                post.edited_ms = self.tick()
                post.text = post.text if post.text in self.kept else f"edit{post.edited_ms}"
            case "delete" if post and post.text not in self.kept:
                for gone in where.posts:
                    gone.is_deleted |= gone is post or gone.parent is post
            case "join" if is_channel and person in self.present() and person.kind != "bot":
                where.members += [person] if person not in where.members else []
            case "leave" if is_channel and len(where.members) > 1:
                where.members.remove(self.random.choice(where.members))
            case "rename":
                person.name = f"p{person.number}-{self.tick()}"
            case "person":
                self.add_person()
            case "conversation":
                self.add_conversation()
            case "deactivate":
                person.is_deactivated = True
            case "demote" if person.kind == "member":
                person.kind = "guest"
            case "leave_team" if self.has_teams and person.kind != "bot":
                person.is_in_team = False

    def advance(self, steps: int) -> None:
        for _ in range(steps):
            self.step()
        self.kept.add(self.write(self.conversations[0], self.people[0]).text)

    def mattermost(self) -> dict[str, str]:
        lines = [("channel", {"team": OTHER_TEAM, "name": "far", "type": "O"})]
        channels = [one for one in self.conversations if one.kind != "direct"]
        for one in channels:
            lines.append(("channel", {"team": TEAM, "name": f"c{one.number}", "type": "OP"[one.kind == "private"]}))

        for person in self.people:
            common = {"username": person.name, "delete_at": self.ms * person.is_deactivated}
            joined = [{"name": f"c{one.number}"} for one in channels if person in one.members]
            team = {"name": TEAM, "channels": joined} if person.is_in_team else {"name": OTHER_TEAM}
            roles = "system_guest" if person.kind == "guest" else "system_user"
            more = {"email": f"{person.name}@example.org", "roles": roles, "teams": [team]}
            lines.append(("bot", common) if person.kind == "bot" else ("user", common | more))

        def said(post: Post) -> dict:
            return {"user": post.author.name, "message": post.text, "create_at": post.ms, "edit_at": post.edited_ms}

        for one in self.conversations:
            for post in (post for post in one.living() if not post.parent):
                body = said(post) | {"replies": [said(reply) for reply in one.living() if reply.parent is post]}
                if one.kind == "direct":
                    lines.append(("direct_post", body | {"channel_members": [member.name for member in one.members]}))
                else:
                    lines.append(("post", body | {"team": TEAM, "channel": f"c{one.number}"}))
        return {"import.jsonl": "".join(json.dumps({"type": kind, kind: body}) + "\n" for kind, body in lines)}

    def slack(self) -> dict[str, str]:
        def user_id(person: Person) -> str:
            return f"U0PERSON{person.number}"

        def message(post: Post) -> dict:
            shape = {"type": "message", "user": user_id(post.author), "text": post.text}
            shape["ts"] = f"{post.ms // 1000}.000100"
            if post.parent:
                shape["thread_ts"] = f"{post.parent.ms // 1000}.000100"
            if post.edited_ms:
                shape["edited"] = {"user": shape["user"], "ts": f"{post.edited_ms // 1000}.000000"}
            return shape

        files = {name: [] for name in ("users.json", "channels.json", "groups.json", "dms.json", "mpims.json")}
        for person in self.people:
            flags = {"is_bot": person.kind == "bot", "is_restricted": person.kind == "guest"}
            files["users.json"].append(
                {"id": user_id(person), "name": person.name, "deleted": person.is_deactivated, **flags}
            )

        for one in self.conversations:
            direct = "dms" if len(one.members) == 2 else "mpims"
            listed = {"public": "channels", "private": "groups", "direct": direct}[one.kind]
            channel = f"{'D' if listed == 'dms' else 'C'}0PLACE{one.number}"
            members = [user_id(member) for member in one.members]
            entry = {"id": channel, "name": f"c{one.number}", "created": START_MS // 1000, "members": members}
            files[f"{listed}.json"].append(entry)
            files[f"{channel}/2023-11-14.json"] = [message(post) for post in one.living()]
        return {name: json.dumps(content) for name, content in files.items()}
