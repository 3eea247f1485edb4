package acl

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const responseTimeout = 20 * time.Second

// client is one connection of a user, on which requests go out at exactly the version that is asked for.
type client struct {
	*load.Conn
	corr int32
}

// login connects as a user; an empty one does not log in.
func login(addr, user, password string) (*client, error) {
	nc, err := load.Dial(addr)
	if err != nil {
		return nil, err
	}
	c := &client{Conn: nc}
	if user == "" {
		return c, nil
	}
	handshake := kmsg.NewPtrSASLHandshakeRequest()
	handshake.Version, handshake.Mechanism = 1, "PLAIN"
	auth := kmsg.NewPtrSASLAuthenticateRequest()
	auth.Version, auth.SASLAuthBytes = 2, []byte("\x00"+user+"\x00"+password)
	for _, req := range []kmsg.Request{handshake, auth} {
		resp, err := c.ask(req)
		if err == nil {
			if a, ok := resp.(*kmsg.SASLAuthenticateResponse); ok && a.ErrorCode != 0 {
				err = fmt.Errorf("error code %d", a.ErrorCode)
			}
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("log in as %s: %w", user, err), nc.Close())
		}
	}
	return c, nil
}

// ask sends a request and waits for its response, which must be exactly what its version encodes.
func (c *client) ask(req kmsg.Request) (kmsg.Response, error) {
	if err := c.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		return nil, err
	}
	c.corr++
	if _, err := c.Write(load.Frame(req, c.corr)); err != nil {
		return nil, err
	}
	frame, err := c.ReadFrame()
	if err != nil {
		return nil, err
	}
	resp, err := load.Decode(req, frame)
	if err != nil {
		return nil, err
	}
	want := binary.BigEndian.AppendUint32(nil, uint32(c.corr))
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		want = append(want, 0) // the header's tagged fields: there are none
	}
	if !bytes.Equal(resp.AppendTo(want), frame) {
		return nil, fmt.Errorf("%s: the response has another correlation id than %d, or bytes that its version lacks", kmsg.NameForKey(resp.Key()), c.corr)
	}
	return resp, nil
}

// await polls cond on the test's goroutine, so that cond may use require.
func await(t *testing.T, what string, cond func() bool) {
	t.Helper()
	ticker := time.NewTicker(20 * time.Millisecond)
	defer ticker.Stop()
	for deadline := time.Now().Add(time.Minute); !cond(); <-ticker.C {
		require.True(t, time.Now().Before(deadline), "timed out waiting for %s", what)
	}
}

var chosen = regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}`)

// show writes an answer down without what each side chooses by itself: ids of members, where the coordinator is, and in which order
// groups are that one question was about (Kafka's are sorted by where their offsets are kept).
func show(resp kmsg.Response, err error) string {
	if err != nil {
		return "no answer: " + err.Error()
	}
	switch r := resp.(type) {
	case *kmsg.FindCoordinatorResponse:
		hide := func(host *string, port *int32) {
			if *port > 0 {
				*host, *port = "some host", 1
			}
		}
		hide(&r.Host, &r.Port)
		for i := range r.Coordinators {
			hide(&r.Coordinators[i].Host, &r.Coordinators[i].Port)
		}
	case *kmsg.DescribeGroupsResponse:
		order(r.Groups, func(g *kmsg.DescribeGroupsResponseGroup) (string, int16) { return g.Group, g.ErrorCode })
		for i := range r.Groups {
			if g := &r.Groups[i]; g.AuthorizedOperations > 0 { // the configuration of groups is Kafka's own affair
				g.AuthorizedOperations &^= 1<<kmsg.ACLOperationDescribeConfigs | 1<<kmsg.ACLOperationAlterConfigs
			}
		}
	case *kmsg.ConsumerGroupDescribeResponse:
		order(r.Groups, func(g *kmsg.ConsumerGroupDescribeResponseGroup) (string, int16) { return g.Group, g.ErrorCode })
		for i := range r.Groups {
			r.Groups[i].AuthorizedOperations &^= 1<<kmsg.ACLOperationDescribeConfigs | 1<<kmsg.ACLOperationAlterConfigs
		}
	case *kmsg.StreamsGroupDescribeResponse:
		order(r.Groups, func(g *kmsg.StreamsGroupDescribeResponseGroup) (string, int16) { return g.Group, g.ErrorCode })
		for i := range r.Groups {
			r.Groups[i].AuthorizedOperations &^= 1<<kmsg.ACLOperationDescribeConfigs | 1<<kmsg.ACLOperationAlterConfigs
		}
	case *kmsg.DeleteGroupsResponse:
		order(r.Groups, func(g *kmsg.DeleteGroupsResponseGroup) (string, int16) { return g.Group, g.ErrorCode })
	case *kmsg.ListGroupsResponse:
		order(r.Groups, func(g *kmsg.ListGroupsResponseGroup) (string, int16) { return g.Group, 0 })
	}
	text, err := json.Marshal(resp)
	if err != nil {
		return err.Error()
	}
	return chosen.ReplaceAllString(string(text), "<uuid>")
}

// refused is the code of a group to which the permission is missing.
const refused = 30

// order sorts the groups that were served among themselves. Those that were refused stay where they are.
func order[T any](groups []T, look func(*T) (string, int16)) {
	var at []int
	var served []T
	for i := range groups {
		if _, code := look(&groups[i]); code != refused {
			at, served = append(at, i), append(served, groups[i])
		}
	}
	slices.SortFunc(served, func(a, b T) int {
		x, _ := look(&a)
		y, _ := look(&b)
		return strings.Compare(x, y)
	})
	for i := range served {
		groups[at[i]] = served[i]
	}
}

// sortTopics sorts the topics of an answer to a question for all of them, which has no order either.
func sortTopics(resp kmsg.Response) {
	if r, ok := resp.(*kmsg.OffsetFetchResponse); ok {
		slices.SortFunc(r.Topics, func(a, b kmsg.OffsetFetchResponseTopic) int { return strings.Compare(a.Topic, b.Topic) })
		for i := range r.Groups {
			slices.SortFunc(r.Groups[i].Topics, func(a, b kmsg.OffsetFetchResponseGroupTopic) int {
				return cmp.Or(strings.Compare(a.Topic, b.Topic), bytes.Compare(a.TopicID[:], b.TopicID[:]))
			})
		}
	}
}
