"""A worker of LiveKit Agents whose agent answers the telephone. The key 1 calls a colleague, and 2 transfers the caller."""

import asyncio
import json
import os

from echo import entrypoint as echo
from livekit import rtc
from livekit.agents import JobContext, WorkerOptions, cli


async def entrypoint(job: JobContext) -> None:
    keys: asyncio.Queue[rtc.SipDTMF] = asyncio.Queue()
    job.room.on("sip_dtmf_received", keys.put_nowait)
    await echo(job)
    caller, numbers = await job.wait_for_participant(), json.loads(job.job.metadata)
    while (key := await keys.get()).digit != "2":
        await job.room.local_participant.publish_dtmf(code=key.code, digit=key.digit)
        if key.digit == "1":
            await job.add_sip_participant(call_to=numbers["colleague"], trunk_id="carrier", participant_identity="colleague")
    await job.transfer_sip_participant(caller, numbers["transfer"])


if __name__ == "__main__":
    cli.run_app(WorkerOptions(entrypoint_fnc=entrypoint, agent_name=os.environ["AGENT"], port=0, load_fnc=lambda: 0.0, num_idle_processes=1))
