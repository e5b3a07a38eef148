// Participant of LiveKit's Go SDK with one peer connection, which publishes silence. It prints an event per line as JSON, and
// leaves when its standard input ends. usage: participant URL TOKEN [relay]
package main

import (
	"encoding/json"
	"io"
	"os"
	"time"

	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/pion/webrtc/v4/pkg/media"
)

const frame = 20 * time.Millisecond

// silence is an Opus packet of 20 ms.
var silence = []byte{0xf8, 0xff, 0xfe}

type event struct {
	Event    string `json:"event"`
	Identity string `json:"identity,omitempty"`
	Muted    bool   `json:"muted,omitempty"`
	Text     string `json:"text,omitempty"`
}

func main() {
	events := make(chan event, 64)
	go func() {
		output := json.NewEncoder(os.Stdout)
		for each := range events {
			_ = output.Encode(each)
		}
	}()
	callback := lksdk.NewRoomCallback()
	callback.OnTrackSubscribed = func(track *webrtc.TrackRemote, publication *lksdk.RemoteTrackPublication, from *lksdk.RemoteParticipant) {
		events <- event{Event: "subscribed", Identity: from.Identity(), Muted: publication.IsMuted()}
		go report(track, from.Identity(), events)
	}
	callback.OnReconnected = func() { events <- event{Event: "reconnected"} }
	callback.OnDisconnected = func() { events <- event{Event: "disconnected"} }

	options := []lksdk.ConnectOption{lksdk.WithSinglePeerConnection()}
	if len(os.Args) > 3 && os.Args[3] == "relay" {
		options = append(options, lksdk.WithICETransportPolicy(webrtc.ICETransportPolicyRelay))
	}
	room, err := lksdk.ConnectToRoomWithToken(os.Args[1], os.Args[2], callback, options...)
	if err != nil {
		fail(err)
	}
	track, err := lksdk.NewLocalSampleTrack(webrtc.RTPCodecCapability{MimeType: webrtc.MimeTypeOpus, ClockRate: 48_000, Channels: 2})
	if err != nil {
		fail(err)
	}
	if _, err = room.LocalParticipant.PublishTrack(track, &lksdk.TrackPublicationOptions{Name: "silence"}); err != nil {
		fail(err)
	}
	events <- event{Event: "joined"}
	go func() {
		for range time.Tick(frame) {
			// Errors end with the connection.
			_ = track.WriteSample(media.Sample{Data: silence, Duration: frame}, nil)
		}
	}()
	_, _ = io.Copy(io.Discard, os.Stdin)
	room.Disconnect()
}

// report prints an event for each second of received audio.
func report(track *webrtc.TrackRemote, identity string, events chan<- event) {
	for packets := 1; ; packets++ {
		if _, _, err := track.ReadRTP(); err != nil {
			return
		}
		if packets%int(time.Second/frame) == 0 {
			events <- event{Event: "heard", Identity: identity}
		}
	}
}

func fail(err error) {
	_ = json.NewEncoder(os.Stdout).Encode(event{Event: "failed", Text: err.Error()})
	os.Exit(1)
}
