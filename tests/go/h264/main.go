// Publisher of LiveKit's Go SDK that offers H264 only in the high profile, as hardware encoders do. It repeats a file with
// access unit delimiters until its standard input ends. usage: h264 URL TOKEN FILE
package main

import (
	"bytes"
	"encoding/json"
	"io"
	"os"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
)

const frame = 50 * time.Millisecond

var delimiter = []byte{0, 0, 0, 1, 9}

var high = webrtc.RTPCodecCapability{
	MimeType:    webrtc.MimeTypeH264,
	ClockRate:   90_000,
	SDPFmtpLine: "level-asymmetry-allowed=1;packetization-mode=1;profile-level-id=640032",
}

func main() {
	file, err := os.ReadFile(os.Args[3])
	check(err)
	codecs := lksdk.WithCodecs([]livekit.Codec{{Mime: high.MimeType, FmtpLine: high.SDPFmtpLine}})
	room, err := lksdk.ConnectToRoomWithToken(os.Args[1], os.Args[2], nil, codecs)
	check(err)
	track, err := lksdk.NewLocalSampleTrack(high)
	check(err)
	_, err = room.LocalParticipant.PublishTrack(track, &lksdk.TrackPublicationOptions{Name: "camera"})
	check(err)
	report(map[string]string{"event": "joined"})
	go send(track, bytes.Split(file, delimiter)[1:])
	_, _ = io.Copy(io.Discard, os.Stdin)
	room.Disconnect()
}

func send(track *lksdk.LocalTrack, frames [][]byte) {
	ticks := time.Tick(frame)
	for number := 0; ; number++ {
		<-ticks
		// Errors end with the connection.
		_ = track.WriteSample(media.Sample{Data: append(delimiter, frames[number%len(frames)]...), Duration: frame}, nil)
	}
}

func report(event map[string]string) {
	_ = json.NewEncoder(os.Stdout).Encode(event)
}

func check(err error) {
	if err != nil {
		report(map[string]string{"event": "failed", "text": err.Error()})
		os.Exit(1)
	}
}
