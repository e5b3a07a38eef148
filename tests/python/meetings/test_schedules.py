"""Scheduled meetings: their calendar files, as independent libraries read them, and the links of series and webinars."""

import random
from datetime import UTC, datetime, timedelta
from itertools import islice
from zoneinfo import ZoneInfo

import icalendar
import pytest
import recurring_ical_events
import requests
from harness.cluster import cluster_of, command, get
from harness.signal_client import Session

from meetings.test_meetings import join, new_link
from meetings.test_stored_meetings import User, with_login

WEEKLY = {"start": "2027-03-22T10:00", "time_zone": "Europe/Berlin", "minutes": 45, "repeat": {"every": "week"}}
ZONES = (
    "Europe/Berlin",
    "Europe/Dublin",
    "America/New_York",
    "America/Santiago",
    "America/St_Johns",
    "Australia/Lord_Howe",
    "Asia/Kolkata",
    "Asia/Jerusalem",
    "UTC",
)
DAYS = ("mo", "tu", "we", "th", "fr", "sa", "su")

pytestmark = pytest.mark.gate


@pytest.fixture(scope="module")
def node():
    with cluster_of("one", args=with_login()) as cluster:
        yield cluster.nodes["one"]


@pytest.fixture(scope="module")
def ada(node):
    return User(node)


def calendar_of(node, path):
    room, link = path.split("/")[2:]
    return requests.get(f"http://{node.address}/meet/meetings/{room}/calendar.ics?link={link}", timeout=10)


def test_series_keeps_its_hour_across_summer_time_and_its_title(node, ada):
    title = "Sales, EMEA; Q1\\Q2\nاجتماع الفريق الأسبوعي لمراجعة المبيعات، والتخطيط\nEND:VEVENT"
    made = ada.ask(node, "POST", "meetings", title=title, schedule=WEEKLY | {"repeat": {"every": "week", "until": "2027-04-05"}})
    file = calendar_of(node, made["path"]) if made["next_start"] else ada.send(node, "GET", f"meetings/{made['room']}/calendar.ics")
    assert all(len(line) <= 75 and "\n" not in line.decode() for line in file.content.split(b"\r\n"))
    events = list(recurring_ical_events.of(icalendar.Calendar.from_ical(file.content)).all())
    assert [f"{it.start.astimezone(UTC):%m-%d %H:%M}" for it in events] == ["03-22 09:00", "03-29 08:00", "04-05 08:00"]
    assert {(str(it["SUMMARY"]), str(it["LOCATION"]), it.end - it.start) for it in events} == {(title, made["url"], timedelta(minutes=45))}


def test_random_series_have_the_dates_and_offsets_that_libraries_compute(node, ada):
    chance, now = random.Random(1), datetime.now(UTC)
    for _ in range(60):
        start = datetime(2025, chance.choice((1, 3, 8, 10)), chance.choice((1, 14, 22, 28, 29, 30, 31)), chance.randrange(4, 23), tzinfo=UTC)
        repeat = {"every": chance.choice(("day", "week", "month", "month_by_weekday")), "interval": chance.choice((1, 2, 5))}
        if repeat["every"] == "week":
            repeat["weekdays"] = [DAYS[start.weekday()], chance.choice(DAYS)]
        schedule = {"start": f"{start:%Y-%m-%dT%H:%M}", "time_zone": chance.choice(ZONES), "minutes": 30, "repeat": repeat}
        made = ada.ask(node, "POST", "meetings", title="Series", schedule=schedule)
        calendar = icalendar.Calendar.from_ical(calendar_of(node, made["path"]).content)
        events = list(islice(recurring_ical_events.of(calendar).after(now), 2))
        has_just_ended = events[0].end <= datetime.now(UTC)
        assert made["next_start"] in [it.start.timestamp() for it in events[: 1 + has_just_ended]], schedule
        # Programs without the zone's name use the file's own definition.
        zone = calendar.timezones[0].to_tz(lookup_tzid=False)
        for day in (start + timedelta(days=days) for days in range(0, 730, 3)):
            assert day.replace(tzinfo=zone).utcoffset() == day.replace(tzinfo=ZoneInfo(schedule["time_zone"])).utcoffset(), (day, schedule)


@pytest.mark.parametrize(
    ("wrong", "error"),
    [
        ({"start": "2027-03-28T02:30"}, "clocks go forward"),
        ({"start": "2027-03-22T10:00+05:00"}, "must be a local time"),
        ({"time_zone": "Berlin"}, "such as Europe/Berlin"),
        ({"minutes": 0}, "from 1 to 1440"),
        ({"repeat": {"every": "week", "interval": 0}}, "from 1 to 52"),
        ({"repeat": {"every": "week", "weekdays": ["tu"]}}, "a Monday"),
        ({"repeat": {"every": "day", "weekdays": ["mo"]}}, "weekdays needs"),
        ({"repeat": {"every": "day", "until": "2027-03-21"}}, "from 2027-03-22"),
        ({"repeat": {"every": "day", "count": 3}}, "unknown field `count`"),
    ],
)
def test_wrong_schedule_is_refused_with_its_limit(node, ada, wrong, error):
    answer = ada.send(node, "POST", "meetings", title="Wrong", schedule=WEEKLY | wrong)
    assert answer.status_code == 400 and error in answer.text, answer.text


def test_link_follows_its_series_until_it_is_withdrawn(node, ada):
    made = ada.ask(node, "POST", "meetings", title="Sync", schedule=WEEKLY)
    own = f"meetings/{made['room']}"
    ada.ask(node, "PATCH", own, schedule=WEEKLY | {"start": "2020-01-06T10:00", "repeat": None})
    assert join(node, made["path"])[1]["code"] == "link_expired"
    assert ada.ask(node, "PATCH", own, schedule=WEEKLY | {"start": "2090-01-06T10:00"})["path"] == made["path"]
    assert join(node, made["path"])[0] == 200
    assert calendar_of(node, new_link(node, made["room"])).status_code == 401, "a link for a week does not get that of the series"
    assert command(node, "meeting", "withdraw", made["room"]).returncode == 0
    assert (join(node, made["path"])[1]["code"], calendar_of(node, made["path"]).status_code) == ("link_withdrawn", 410)
    assert join(node, ada.ask(node, "PATCH", own, title="Sync 2")["path"])[0] == 200


def test_prepared_webinar_has_viewers_and_a_watch_link_before_its_host_comes(node, ada):
    made = ada.ask(node, "POST", "meetings", title="Open day", webinar=True, schedule=WEEKLY)
    room, link = made["path"].split("/")[2:]
    stream = f"/meet/meetings/{room}/stream?link={made['watch_path'].split('/')[3]}"
    assert '"viewer":true' in get(node, f"/meet/session?room={room}&link={link}")[1]
    with Session(node, join(node, made["path"])[1]["token"]) as guest:
        assert "starling.viewer" in guest.join.participant.attributes
    assert ada.ask(node, "PATCH", f"meetings/{room}", title="Open evening", schedule=None)["watch_path"] == made["watch_path"]
    assert "Open evening" in get(node, stream)[1]
    assert join(node, made["watch_path"])[0] == 403
    assert command(node, "meeting", "withdraw", room).returncode == 0
    assert get(node, stream)[0] == 404
