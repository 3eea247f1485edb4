package wire

import (
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire/krframe"
)

// Each whole request in testdata/krframe is what franz-go writes, and has its key-range frame where wire/krframe/PROTOCOL.md says.
func TestRequestVectors(t *testing.T) {
	text, err := os.ReadFile("../testdata/krframe/requests.json")
	require.NoError(t, err)
	var vectors []struct {
		Name, Hex string
		Key       int16  `json:"api_key"`
		Version   int16  `json:"api_version"`
		FrameHex  string `json:"frame_hex"`
		Parts     []struct{ Hex string }
	}
	require.NoError(t, json.Unmarshal(text, &vectors))
	require.NotEmpty(t, vectors)
	for _, v := range vectors {
		t.Run(v.Name, func(t *testing.T) {
			var parts strings.Builder
			for _, part := range v.Parts {
				parts.WriteString(part.Hex)
			}
			require.Equal(t, v.Hex, parts.String())

			whole, err := hex.DecodeString(v.Hex)
			require.NoError(t, err)
			clientID, body, err := SplitRequest(parseHeader(whole), whole[4:])
			require.NoError(t, err)
			decoded, err := Decode(v.Key, v.Version, body)
			require.NoError(t, err)
			require.Equal(t, v.FrameHex, hex.EncodeToString(validRangeFrame(t, decoded)))

			reference := kmsg.RequestForKey(v.Key)
			reference.SetVersion(v.Version)
			require.NoError(t, reference.ReadFrom(body))
			formatter := kmsg.NewRequestFormatter(kmsg.FormatterClientID(string(clientID)))
			require.Equal(t, whole, formatter.AppendRequest(nil, reference, 1))
		})
	}
}

func taggedRangeFrame(tags *kmsg.Tags) (frame []byte) {
	tags.Each(func(tag uint32, data []byte) {
		if tag == krframe.Tag {
			frame = data
		}
	})
	return frame
}

// validRangeFrame returns the first key-range frame of a request, and requires that it parses as the kind that belongs there.
func validRangeFrame(t *testing.T, req kmsg.Request) (frame []byte) {
	t.Helper()
	var err error
	switch req := req.(type) {
	case *kmsg.JoinGroupRequest:
		require.Equal(t, "consumer", req.ProtocolType)
		require.Equal(t, krframe.ProtocolName, req.Protocols[0].Name)
		var subscription kmsg.ConsumerMemberMetadata
		require.NoError(t, subscription.ReadFrom(req.Protocols[0].Metadata))
		frame = subscription.UserData
		_, err = krframe.ParseSubscription(frame)
	case *OffsetCommit:
		frame = req.Frame(0)
		_, err = krframe.ParseCommit(frame)
	case *kmsg.OffsetFetchRequest:
		frame = taggedRangeFrame(&req.Groups[0].UnknownTags)
		_, err = krframe.ParseProgressRequest(frame)
	case *kmsg.TxnOffsetCommitRequest:
		p := &req.Topics[0].Partitions[0]
		if frame = taggedRangeFrame(&p.UnknownTags); frame == nil {
			frame, err = base64.RawURLEncoding.DecodeString(strings.TrimPrefix(*p.Metadata, "KR1:"))
			require.NoError(t, err)
		}
		_, err = krframe.ParseCommit(frame)
	default:
		t.Fatalf("%T carries no frame", req)
	}
	require.NoError(t, err)
	return frame
}
