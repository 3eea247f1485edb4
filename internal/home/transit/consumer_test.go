package transit

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type beatResponse = kmsg.ConsumerGroupHeartbeatResponse

// fixedHome has one response to all heartbeats.
type fixedHome struct {
	*rig
	resp beatResponse
}

func (h fixedHome) Send(Route, kmsg.Request) (kmsg.Response, error) { return &h.resp, nil }

// shortHeartbeat returns the client's response to a heartbeat without fields, given the home's.
func (r *rig) shortHeartbeat(epoch int32, ofHome beatResponse) beatResponse {
	req := &kmsg.ConsumerGroupHeartbeatRequest{Group: "g", MemberID: "m", MemberEpoch: epoch, RebalanceTimeoutMillis: -1}
	resp, err := r.conn.Serve(r.t.Context(), fixedHome{r, ofHome}, req)
	require.NoError(r.t, err)
	if resp == nil {
		return ofHome
	}
	return *resp.(*beatResponse)
}

var guardedHere = Route{Native: true, Epoch: 1}

func TestErrorsAndAssignmentsPassUnchangedOutsideAHandOver(t *testing.T) {
	for _, resp := range []beatResponse{
		{ErrorCode: kerr.UnknownMemberID.Code, ErrorMessage: new("no member")},
		{ErrorCode: kerr.GroupIDNotFound.Code, ErrorMessage: new("no group")},
		{MemberEpoch: 1, Assignment: &kmsg.ConsumerGroupHeartbeatResponseAssignment{}},
	} {
		require.Equal(t, resp, newRig(t, guardedHere).shortHeartbeat(1, resp))
	}
}

func TestAMemberFromKafkaGetsNoFatalErrorOnANewConnection(t *testing.T) {
	resp := newRig(t, Route{Epoch: 1}).shortHeartbeat(1, beatResponse{ErrorCode: kerr.GroupIDNotFound.Code})
	require.Equal(t, kerr.UnknownMemberID.Code, resp.ErrorCode)
}

func TestAMemberOnANewConnectionIsPromptedOnceAfterItsNewEpoch(t *testing.T) {
	r, resp := newRig(t, guardedHere), beatResponse{MemberEpoch: 2}
	require.Equal(t, resp, r.shortHeartbeat(1, resp))
	require.Equal(t, kerr.NotCoordinator.Code, r.shortHeartbeat(2, resp).ErrorCode)
	require.Equal(t, resp, r.shortHeartbeat(2, resp))
}

func TestTheFieldsOfAJoinWithoutAnIDAreRemembered(t *testing.T) {
	r, resp := newRig(t, Route{New: true}), beatResponse{MemberEpoch: 1}
	r.serve(&kmsg.ConsumerGroupHeartbeatRequest{Group: "g", SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}})
	r.route = guardedHere
	require.Equal(t, resp, r.shortHeartbeat(1, resp))
}
