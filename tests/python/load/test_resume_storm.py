"""All clients of a busy node lose their WebSockets at once. `make bench-resumes` measures the same under overload."""

import pytest

from load.resume_storm import play
from load.test_load_test import sessions

pytestmark = pytest.mark.timed

# The debug build needs far more CPU for a resume.
LISTENERS = 300


@pytest.mark.timeout(700)
async def test_all_listeners_resume_at_once_and_keep_their_sessions(tmp_path):
    storm = await play(tmp_path, LISTENERS, speakers=1, load=0.4)
    assert storm.calm_after_s is not None, "the resumes do not end"
    assert sessions(storm.result) == [LISTENERS, 0, 0, 0]
    # A resume that ends just after its client has given up is repeated.
    assert LISTENERS <= storm.result["resumed"] < 2 * LISTENERS
