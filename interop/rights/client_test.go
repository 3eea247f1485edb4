package rights

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const answerTimeout = 20 * time.Second

// client is one connection of a user, on which requests go out at exactly the version that is asked for.
type client struct {
	net.Conn
	corr int32
}

// login connects as a user; an empty one does not log in.
func login(addr, user, password string) (*client, error) {
	nc, err := net.DialTimeout("tcp", addr, answerTimeout)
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

// ask sends a request and waits for its answer.
func (c *client) ask(req kmsg.Request) (kmsg.Response, error) {
	if err := c.SetDeadline(time.Now().Add(answerTimeout)); err != nil {
		return nil, err
	}
	c.corr++
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("rights")).AppendRequest(nil, req, c.corr)); err != nil {
		return nil, err
	}
	var head [8]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return nil, err
	}
	if corr := int32(binary.BigEndian.Uint32(head[4:])); corr != c.corr {
		return nil, fmt.Errorf("an answer to request %d where %d was next", corr, c.corr)
	}
	body := make([]byte, binary.BigEndian.Uint32(head[:])-4)
	if _, err := io.ReadFull(c, body); err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if resp.IsFlexible() && resp.Key() != int16(kmsg.ApiVersions) {
		body = body[1:] // the header's tagged fields: there are none
	}
	if err := resp.ReadFrom(body); err != nil {
		return nil, err
	}
	if again := resp.AppendTo(nil); !bytes.Equal(again, body) {
		return nil, fmt.Errorf("%s: the answer holds what its version does not have", kmsg.NameForKey(resp.Key()))
	}
	return resp, nil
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

// refused is the code of a group to which the right is missing.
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
