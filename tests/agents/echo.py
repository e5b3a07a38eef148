"""A worker of LiveKit Agents whose agent repeats what it hears, and answers the procedure `call_back` with a call of its own."""

import asyncio
import os

from livekit import rtc
from livekit.agents import JobContext, WorkerOptions, cli

SAMPLE_RATE = 48_000


async def entrypoint(job: JobContext) -> None:
    source = rtc.AudioSource(SAMPLE_RATE, 1)
    echoes: set[asyncio.Task[None]] = set()

    async def echo(track: rtc.Track) -> None:
        async for event in rtc.AudioStream(track, sample_rate=SAMPLE_RATE, num_channels=1):
            await source.capture_frame(event.frame)

    @job.room.on("track_subscribed")
    def subscribed(track: rtc.Track, *_: object) -> None:
        if track.kind == rtc.TrackKind.KIND_AUDIO:
            echoes.add(asyncio.create_task(echo(track)))

    async def call_back(call: rtc.RpcInvocationData) -> str:
        return await job.room.local_participant.perform_rpc(destination_identity=call.caller_identity, method="shout", payload=call.payload)

    await job.connect()
    job.room.local_participant.register_rpc_method("call_back", call_back)
    await job.room.local_participant.set_attributes({"worker": os.environ["WORKER"], "metadata": job.job.metadata})
    track = rtc.LocalAudioTrack.create_audio_track("echo", source)
    await job.room.local_participant.publish_track(track)


if __name__ == "__main__":
    # Tests load the machine, on which a worker would otherwise decline jobs.
    cli.run_app(
        WorkerOptions(
            entrypoint_fnc=entrypoint,
            agent_name=os.environ.get("AGENT", ""),
            port=0,
            load_fnc=lambda: 0.0,
            num_idle_processes=1,
        )
    )
