"""A user of Moodle: its pages, its forms, and the web services that the scripts of its pages call."""

import html
import json
import re
from dataclasses import dataclass
from html.parser import HTMLParser

import requests

from integrations.moodle_site import PASSWORD

ANSWER_S = 120
MODULE = "/mod/bigbluebuttonbn"


class Forms(HTMLParser):
    """The values that a browser would send for each form of a page."""

    def __init__(self, page: str) -> None:
        super().__init__()
        self.forms: list[dict[str, str]] = [{}]
        self.select = None
        self.textarea = None
        self.feed(page)

    def handle_starttag(self, tag: str, pairs: list) -> None:
        attributes = dict(pairs)
        name = attributes.get("name")
        kind = attributes.get("type")
        if tag == "form":
            self.forms.append({})
        elif tag == "input" and name and kind not in ("submit", "button") and (kind not in ("checkbox", "radio") or "checked" in attributes):
            self.forms[-1][name] = attributes.get("value") or ""
        elif tag == "select":
            self.select = name
            self.is_multiple = "multiple" in attributes
        elif tag == "option" and self.select and ("selected" in attributes or not (self.is_multiple or self.select in self.forms[-1])):
            self.forms[-1][self.select] = attributes.get("value") or ""
        elif tag == "textarea" and name:
            self.textarea = name
            self.forms[-1][name] = ""

    def handle_endtag(self, tag: str) -> None:
        if tag in ("select", "textarea"):
            self.select = self.textarea = None

    def handle_data(self, data: str) -> None:
        if self.textarea:
            self.forms[-1][self.textarea] += data

    def having(self, name: str) -> dict[str, str]:
        found = [form for form in self.forms if name in form]
        assert found, f"no form has the field {name}"
        return found[0]


@dataclass
class Activity:
    """An activity of the module BigBlueButton: its id in the course, and its id in the module."""

    id: int
    instance: int


@dataclass
class Recording:
    """A row in the table of an activity's recordings."""

    id: int
    name: str
    date_ms: int
    links: list[str]
    previews: list[str]
    actions: list[str]


def text_of(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<[^>]*>", " ", markup)).split())


def values_of(attribute: str, markup: str) -> list[str]:
    return [html.unescape(value) for value in re.findall(rf'\s{attribute}="([^"]*)"', markup)]


class MoodleUser:
    def __init__(self, url: str, name: str) -> None:
        self.url = url
        self.browser = requests.Session()
        self.browser.trust_env = False  # no proxy
        form = Forms(self.page("/login/index.php")).having("logintoken")
        page = self.post("/login/index.php", {**form, "username": name, "password": PASSWORD}).text
        assert "logout.php" in page, f"{name} is not logged in"
        self.sesskey = re.search(r'"sesskey":"(\w+)"', page)[1]

    def page(self, path: str, **query) -> str:
        response = self.browser.get(self.url + path, params=query, timeout=ANSWER_S)
        assert response.ok, problem_of(response)
        return response.text

    def post(self, path: str, form: dict, **options) -> requests.Response:
        response = self.browser.post(self.url + path, form, timeout=ANSWER_S, **options)
        assert response.ok, problem_of(response)
        return response

    def service(self, method: str, **arguments):
        calls = [{"index": 0, "methodname": method, "args": arguments}]
        (answer,) = self.post(f"/lib/ajax/service.php?sesskey={self.sesskey}", json.dumps(calls)).json()
        assert not answer["error"], answer
        return answer["data"]

    def settings(self, section: str) -> dict[str, str]:
        """The form of a page of the site administration."""
        return Forms(self.page("/admin/settings.php", section=section)).having("action")

    def configure(self, section: str, **changes) -> None:
        form = self.settings(section) | {f"s__{name}": value for name, value in changes.items()}
        assert "Changes saved" in self.post(f"/admin/settings.php?section={section}", form).text, changes

    def offered_modules(self, course: int) -> list[str]:
        """The entries of *Add an activity or resource*."""
        return [item["name"] for item in self.service("core_course_get_course_content_items", courseid=course)["content_items"]]

    def add_activity(self, course: int, name: str, file: tuple[str, bytes] | None = None, **changes) -> Activity:
        """`file` has the name and the content of the presentation."""
        page = self.page("/course/modedit.php", add="bigbluebuttonbn", course=course, section=0)
        form = Forms(page).having("modulename")
        if file:
            repository = re.search(r'"id":"?(\d+)"?,"name":"[^"]*","type":"upload"', page)[1]
            upload = {"sesskey": self.sesskey, "repo_id": repository, "itemid": form["presentation"], "savepath": "/", "title": file[0]}
            answer = self.post("/repository/repository_ajax.php?action=upload", upload, files={"repo_upload_file": file}).json()
            assert answer.get("file") == file[0], answer

        saved = self.post("/course/modedit.php", {**form, "name": name, **changes, "submitbutton": "Save and display"}, allow_redirects=False)
        assert saved.is_redirect, problem_of(saved)
        module = int(saved.headers["Location"].split("id=")[1].split("&")[0])
        return Activity(module, int(Forms(self.page("/course/modedit.php", update=module)).having("modulename")["instance"]))

    def view(self, activity: Activity, group: int = 0) -> str:
        """The text of the activity's page. Moodle keeps the chosen group in the session."""
        return text_of(self.page(f"{MODULE}/view.php", id=activity.id, group=group))

    def room(self, activity: Activity, group: int = 0, refresh: bool = False) -> dict:
        """The state that the activity's page polls. Without `refresh`, it may be a minute old."""
        return self.service("mod_bigbluebuttonbn_meeting_info", bigbluebuttonbnid=activity.instance, groupid=group, updatecache=refresh)

    def click(self, url: str) -> str:
        """The address to which a link redirects."""
        response = self.browser.get(url, allow_redirects=False, timeout=ANSWER_S)
        assert response.is_redirect, problem_of(response)
        return response.headers["Location"]

    def join_link(self, activity: Activity, group: int = 0) -> str:
        """The link of the button *Join session*."""
        self.view(activity, group)
        room = self.room(activity, group)
        assert room["canjoin"], room["statusmessage"]
        return html.unescape(room["joinurl"])

    def follow(self, join_link: str) -> str:
        """The token with which the meeting page opens."""
        page = self.click(self.click(join_link))
        assert "#token=" in page, page
        return page.split("#token=")[1]

    def join(self, activity: Activity, group: int = 0) -> str:
        return self.follow(self.join_link(activity, group))

    def end(self, activity: Activity, group: int = 0) -> None:
        answer = self.service("mod_bigbluebuttonbn_end_meeting", bigbluebuttonbnid=activity.instance, groupid=group)
        assert not answer, answer

    def recordings(self, activity: Activity) -> list[Recording]:
        table = self.service("mod_bigbluebuttonbn_get_recordings", bigbluebuttonbnid=activity.instance, groupid=0)["tabledata"]
        return [
            Recording(
                id=int(values_of("data-recordingid", row["playback"])[0]),
                name=text_of(row["recording"]),
                date_ms=int(row["date"]),
                links=values_of("href", row["playback"]),
                previews=values_of("src", row.get("preview", "")),
                actions=values_of("data-action", row.get("actionbar", "")),
            )
            for row in json.loads(table["data"])
        ]

    def change(self, activity: Activity, recording: Recording, action: str) -> None:
        """Clicks one of a recording's buttons."""
        assert action in recording.actions, recording.actions
        self.service(
            "mod_bigbluebuttonbn_update_recording",
            bigbluebuttonbnid=activity.instance,
            recordingid=recording.id,
            action=action,
            additionaloptions=None,
        )


def problem_of(response: requests.Response) -> str:
    messages = re.findall(r'class="[^"]*(?:errormessage|invalid-feedback|alert)[^"]*"[^>]*>\s*([^<\s][^<]*)', response.text)
    return f"{response.status_code} {response.url}: {messages or text_of(response.text)[:500]}"
