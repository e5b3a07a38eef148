package main

import (
	"bytes"
	"os"
	"path/filepath"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
)

const audioFrame, videoFrame = 20 * time.Millisecond, 50 * time.Millisecond

var (
	opus     = webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48_000, Channels: 2}
	h264High = webrtc.RTPCodecCapability{
		MimeType:    webrtc.MimeTypeH264,
		ClockRate:   90_000,
		SDPFmtpLine: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=640032",
	}
)

func publishSilence() error {
	options := lksdk.TrackPublicationOptions{Name: room.LocalParticipant.Identity() + "/microphone", Source: livekit.TrackSource_MICROPHONE}
	return publish(opus, options, [][]byte{{0xf8, 0xff, 0xfe}}, audioFrame)
}

// publishH264 repeats a file with access unit delimiters.
func publishH264(path string) error {
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	const delimiter = "\x00\x00\x00\x01\x09"
	frames := bytes.Split(file, []byte(delimiter))[1:]
	for number, frame := range frames {
		frames[number] = append([]byte(delimiter), frame...)
	}
	return publish(h264High, lksdk.TrackPublicationOptions{Name: "camera"}, frames, videoFrame)
}

// publishFile sends an Ogg or IVF file once.
func publishFile(path string) error {
	duration := audioFrame
	if filepath.Ext(path) == ".ivf" {
		duration = time.Second / 10
	}
	track, err := lksdk.NewLocalFileTrack(path, lksdk.ReaderTrackWithFrameDuration(duration))
	if err == nil {
		publication, err = room.LocalParticipant.PublishTrack(track, &lksdk.TrackPublicationOptions{})
	}
	return err
}

func publish(codec webrtc.RTPCodecCapability, options lksdk.TrackPublicationOptions, frames [][]byte, interval time.Duration) error {
	track, err := lksdk.NewLocalSampleTrack(codec)
	if err != nil {
		return err
	}
	go func() {
		for number, ticks := 0, time.Tick(interval); ; number++ {
			<-ticks
			// Errors end with the connection.
			_ = track.WriteSample(media.Sample{Data: frames[number%len(frames)], Duration: interval}, nil)
		}
	}()
	publication, err = room.LocalParticipant.PublishTrack(track, &options)
	return err
}

// listen prints an event for each second of received audio, and for every few packets of any kind.
func listen(track *webrtc.TrackRemote, identity string) {
	for packets := 1; ; packets++ {
		if _, _, err := track.ReadRTP(); err != nil {
			return
		}
		if packets%3 == 0 {
			event("packets", track.Kind().String())
		}
		if packets%int(time.Second/audioFrame) == 0 {
			event("heard", identity)
		}
	}
}
