package wire

import (
	"errors"
	"io"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func heartbeatAnswer(code int16) *kmsg.HeartbeatResponse {
	return &kmsg.HeartbeatResponse{Version: 4, ErrorCode: code}
}

func TestRefusedRequestsAreAnsweredInTheirTurn(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		up := newFakeUp()
		up.permit = func(r *Request) (Permission, error) {
			if _, ok := r.Msg.(*kmsg.HeartbeatRequest); ok {
				return Permission{Resp: heartbeatAnswer(30)}, nil
			}
			return Permission{}, nil
		}
		r := newRigWith(t, Config{}, up)
		r.write(join(1), heartbeat(2))
		parked := r.take()
		r.silence()
		answer(parked)
		r.expect(1)
		corr, body := r.next()
		require.Equal(t, int32(2), corr)
		require.Equal(t, heartbeatAnswer(30).AppendTo([]byte{0}), body)
		r.idle()
	})
}

// TestFinishedAnswers: what Local answers is changed by the reading goroutine, which reads nothing more until then.
func TestFinishedAnswers(t *testing.T) {
	bubbleAndTCP(t, func(t testing.TB) {
		up := newFakeUp()
		up.permit = func(r *Request) (Permission, error) {
			if r.Msg.Key() != keyHeartbeat {
				return Permission{}, nil
			}
			return Permission{Finish: func(resp kmsg.Response) (kmsg.Response, error) {
				resp.(*kmsg.HeartbeatResponse).ErrorCode++
				return resp, nil
			}}, nil
		}
		r := newRigWith(t, Config{}, up)
		r.write(heartbeat(1), heartbeat(2), join(3))
		first := r.take()
		r.idle()
		first.Reply(heartbeatAnswer(1))
		second := r.take()
		r.idle()
		second.Reply(&Encoded{Request: second.Msg, Body: heartbeatAnswer(2).AppendTo(nil)}) // of another node
		answer(r.take())
		for code := range int16(2) {
			corr, body := r.next()
			require.Equal(t, int32(code)+1, corr)
			require.Equal(t, heartbeatAnswer(code+2).AppendTo([]byte{0}), body)
		}
		r.expect(3)
		require.Panics(t, func() { second.Reply(heartbeatAnswer(0)) }, "it has been answered")
	})
}

func TestPermissionErrorsEndTheConnection(t *testing.T) {
	for name, permit := range map[string]func(*Request) (Permission, error){
		"before": func(*Request) (Permission, error) { return Permission{}, io.ErrNoProgress },
		"after": func(*Request) (Permission, error) {
			return Permission{Finish: func(kmsg.Response) (kmsg.Response, error) { return nil, io.ErrNoProgress }}, nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			up := newFakeUp()
			up.permit = permit
			r := newRigWith(t, Config{}, up)
			r.write(heartbeat(1))
			if name == "after" {
				answer(r.take())
			}
			r.eof()
			require.ErrorIs(t, r.ended(), io.ErrNoProgress)
		})
	}
}

func TestClosedWhileAnAnswerIsAwaited(t *testing.T) {
	up := newFakeUp()
	up.permit = func(*Request) (Permission, error) {
		return Permission{Finish: func(kmsg.Response) (kmsg.Response, error) { return nil, errors.New("nobody waits any more") }}, nil
	}
	r := newRigWith(t, Config{}, up)
	r.write(heartbeat(1))
	late := r.take()
	r.conn.Close()
	require.NoError(t, r.ended())
	answer(late)
}
