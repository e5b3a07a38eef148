// Participant and server API client of LiveKit's Go SDK, for the browser stories and tests/conformance.
// tests/python/harness/sdk_program.py describes its JSON lines. Each process has one participant.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/livekit/protocol/livekit"
	lksdk "github.com/livekit/server-sdk-go/v2"
	"github.com/pion/webrtc/v4"
	"github.com/twitchtv/twirp"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

type object = map[string]any

type request struct {
	ID                                                             int
	Command, URL, Token, Text, Metadata, File, Method, Key, Secret string
	Single, Relay, H264, Listens                                   bool
	Muted                                                          *bool
	Request                                                        json.RawMessage
}

var (
	output      sync.Mutex
	room        *lksdk.Room
	publication *lksdk.LocalTrackPublication
)

func emit(message object) {
	output.Lock()
	defer output.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(message)
}

func event(name string, values ...any) { emit(object{"event": name, "values": values}) }

func main() {
	input := json.NewDecoder(os.Stdin)
	for {
		var next request
		if input.Decode(&next) != nil {
			break
		}
		if next.Command == "call" {
			emit(object{"id": next.ID, "value": call(next)})
		} else if err := perform(next); err != nil {
			emit(object{"id": next.ID, "error": err.Error()})
		} else {
			emit(object{"id": next.ID})
		}
	}
	if room != nil && room.ConnectionState() != lksdk.ConnectionStateDisconnected {
		room.Disconnect()
	}
}

func join(next request) (err error) {
	var options []lksdk.ConnectOption
	if next.Single {
		options = append(options, lksdk.WithSinglePeerConnection())
	}
	if next.Relay {
		options = append(options, lksdk.WithICETransportPolicy(webrtc.ICETransportPolicyRelay))
	}
	if next.H264 {
		// Only the high profile, as hardware encoders offer it.
		options = append(options, lksdk.WithCodecs([]livekit.Codec{{Mime: h264High.MimeType, FmtpLine: h264High.SDPFmtpLine}}))
	}
	if room, err = lksdk.ConnectToRoomWithToken(next.URL, next.Token, callbacks(next.Listens), options...); err != nil {
		return err
	}
	go printViews()
	return room.RegisterRpcMethod("shout", func(call lksdk.RpcInvocationData) (string, error) { return strings.ToUpper(call.Payload), nil })
}

func perform(next request) error {
	switch next.Command {
	case "join":
		return join(next)
	case "publish":
		return publishSilence()
	case "publish_h264":
		return publishH264(next.File)
	case "publish_file":
		return publishFile(next.File)
	case "unpublish":
		return room.LocalParticipant.UnpublishTrack(publication.SID())
	case "mute":
		publication.SetMuted(next.Muted == nil || *next.Muted)
	case "update":
		room.LocalParticipant.SetMetadata(next.Metadata)
	case "send":
		return room.LocalParticipant.PublishDataPacket(lksdk.UserData([]byte(next.Text)), lksdk.WithDataPublishReliable(true), lksdk.WithDataPublishTopic("chat"))
	case "resume":
		room.Simulate(lksdk.SimulateSignalReconnect)
	case "leave", "close":
		room.Disconnect()
	default:
		return errors.New("unknown command " + next.Command)
	}
	return nil
}

// With `listens`, the participant also reads its tracks, and prints the events `subscribed` and `heard`.
func callbacks(listens bool) *lksdk.RoomCallback {
	type remote = *lksdk.RemoteParticipant
	type remoteTrack = *lksdk.RemoteTrackPublication
	on := lksdk.NewRoomCallback()
	on.OnDisconnectedWithReason = func(reason lksdk.DisconnectionReason) { event("disconnected", reason) }
	on.OnReconnecting = func() { event("reconnecting") }
	on.OnReconnected = func() { event("reconnected") }
	on.OnParticipantConnected = func(who remote) { event("participant_connected", who.Identity()) }
	on.OnParticipantDisconnected = func(who remote) { event("participant_disconnected", who.Identity(), who.DisconnectReason()) }
	on.OnRoomMetadataChanged = func(metadata string) { event("room_metadata_changed", metadata) }
	on.OnLocalTrackSubscribed = func(track *lksdk.LocalTrackPublication, _ *lksdk.LocalParticipant) {
		event("local_track_subscribed", track.SID())
	}
	on.OnTrackPublished = func(track remoteTrack, who remote) { event("track_published", track.SID(), who.Identity()) }
	on.OnTrackUnpublished = func(track remoteTrack, who remote) { event("track_unpublished", track.SID(), who.Identity()) }
	on.OnTrackSubscribed = func(media *webrtc.TrackRemote, track remoteTrack, who remote) {
		event("track_subscribed", track.SID(), who.Identity())
		if listens {
			event("subscribed", who.Identity(), track.IsMuted())
			go listen(media, who.Identity())
		}
	}
	on.OnTrackUnsubscribed = func(_ *webrtc.TrackRemote, track remoteTrack, who remote) {
		event("track_unsubscribed", track.SID(), who.Identity())
	}
	on.OnTrackMuted = func(track lksdk.TrackPublication, who lksdk.Participant) {
		event("track_muted", track.SID(), who.Identity())
	}
	on.OnTrackUnmuted = func(track lksdk.TrackPublication, who lksdk.Participant) {
		event("track_unmuted", track.SID(), who.Identity())
	}
	on.OnMetadataChanged = func(old string, who lksdk.Participant) { event("metadata_changed", old, who.Identity()) }
	on.OnAttributesChanged = func(changed map[string]string, who lksdk.Participant) {
		event("attributes_changed", changed, who.Identity())
	}
	on.OnDataPacket = func(packet lksdk.DataPacket, from lksdk.DataReceiveParams) {
		if user, ok := packet.(*lksdk.UserDataPacket); ok {
			event("data_received", string(user.Payload), user.Topic, from.SenderIdentity)
		}
	}
	return on
}

func printViews() {
	var printed object
	for range time.Tick(100 * time.Millisecond) {
		if current := view(); !reflect.DeepEqual(current, printed) {
			printed = current
			emit(object{"view": current})
		}
	}
}

func view() object {
	if room.ConnectionState() == lksdk.ConnectionStateDisconnected {
		return object{}
	}
	seen := object{"room": object{"name": room.Name(), "metadata": room.Metadata(), "recording": room.IsRecording()}}
	everybody := []lksdk.Participant{room.LocalParticipant}
	for _, who := range room.GetRemoteParticipants() {
		everybody = append(everybody, who)
	}
	for _, who := range everybody {
		tracks := []object{}
		for _, track := range who.TrackPublications() {
			tracks = append(tracks, object{"sid": track.SID(), "name": track.Name(), "muted": track.IsMuted(), "source": track.Source()})
		}
		seen[who.SID()] = object{
			"sid": who.SID(), "identity": who.Identity(), "name": who.Name(), "metadata": who.Metadata(), "attributes": who.Attributes(), "tracks": tracks,
		}
	}
	return seen
}

// call calls the method with this name of RoomServiceClient or AgentDispatchClient.
func call(next request) object {
	var client any = lksdk.NewRoomServiceClient(next.URL, next.Key, next.Secret)
	if strings.Contains(next.Method, "Dispatch") {
		client = lksdk.NewAgentDispatchServiceClient(next.URL, next.Key, next.Secret)
	}
	method := reflect.ValueOf(client).MethodByName(next.Method)
	argument := reflect.New(method.Type().In(1).Elem())
	if err := protojson.Unmarshal(next.Request, argument.Interface().(proto.Message)); err != nil {
		return object{"error": err.Error()}
	}
	results := method.Call([]reflect.Value{reflect.ValueOf(context.Background()), argument})
	if err, failed := results[1].Interface().(error); failed {
		var refusal twirp.Error
		if errors.As(err, &refusal) {
			return object{"status": twirp.ServerHTTPStatusFromErrorCode(refusal.Code()), "code": refusal.Code(), "msg": refusal.Msg()}
		}
		return object{"error": err.Error()}
	}
	body, _ := protojson.MarshalOptions{UseProtoNames: true}.Marshal(results[0].Interface().(proto.Message))
	return object{"body": json.RawMessage(body)}
}
