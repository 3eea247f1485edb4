package service

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/internal/lane"
)

var opSurvey = admin.Op[surveyRequest, surveyResponse]{Name: "survey", Place: admin.EarlyReceiver, Bounded: true}

type surveyRequest struct {
	Survey *Survey `json:"survey,omitempty"`
}

type surveyResponse struct {
	Surveyed *Surveyed `json:"surveyed,omitempty"`
}

// Survey is the leader's request to a daemon about the lanes of one topic.
type Survey struct {
	Topic string   `json:"topic"`
	ID    [16]byte `json:"id"`
	// Sequence is that of the topic's lane table. The daemon responds once it has applied that table or a later one; 0: at once.
	Sequence uint64 `json:"sequence,omitempty"`
	// Clients are those of which the leader needs to know whether they produce to the topic.
	Clients []SurveyClient `json:"clients,omitempty"`
	// Narrow leaves out the producers that would not be shown the lanes of a [lane.Narrow] scoped client.
	Narrow bool `json:"narrow,omitempty"`
	// Epoch requests [Surveyed.Served]; may be nil.
	Epoch *PartitionEpoch `json:"epoch,omitempty"`
}

// SurveyClient is a [lane.Client]. A client id need not be UTF-8, which a JSON string would not preserve.
type SurveyClient struct {
	ID   []byte `json:"id"`
	Host string `json:"host,omitempty"`
}

// SurveyClients converts clients for a [Survey].
func SurveyClients(clients []lane.Client) []SurveyClient {
	out := make([]SurveyClient, len(clients))
	for i, c := range clients {
		out[i] = SurveyClient{[]byte(c.ID), c.Host}
	}
	return out
}

// Client converts c back.
func (c SurveyClient) Client() lane.Client { return lane.Client{ID: string(c.ID), Host: c.Host} }

// PartitionEpoch is a leader epoch of a real partition.
type PartitionEpoch struct {
	Partition int32 `json:"partition"`
	Epoch     int32 `json:"epoch"`
}

// Surveyed is a daemon's response to a [Survey].
type Surveyed struct {
	// Producers has the indexes of the clients from which the daemon has lately passed on a Produce request for the topic.
	Producers []int `json:"producers,omitempty"`
	// Refreshes is parallel to the clients.
	Refreshes []lane.Refresh `json:"refreshes,omitempty"`
	// Activity is parallel to the clients.
	Activity []lane.Activity `json:"activity,omitempty"`
	// Served is the highest offset up to which the daemon has served lanes from batches of the epoch or an earlier one; 0: none.
	Served int64 `json:"served,omitempty"`
	// Applied says that the daemon has the table of the sequence, and would know its challenges after a crash too.
	Applied bool `json:"applied,omitempty"`
}

func surveyAt(ctx context.Context, c *admin.Client, s *Survey) (Surveyed, error) {
	r, err := opSurvey.At(ctx, c, surveyRequest{s})
	if err != nil {
		return Surveyed{}, err
	}
	if r.Surveyed == nil {
		return Surveyed{}, admin.ErrMalformed
	}
	for _, i := range r.Surveyed.Producers {
		if i < 0 || i >= len(s.Clients) {
			return Surveyed{}, admin.ErrMalformed
		}
	}
	return *r.Surveyed, nil
}

func handleSurvey(s *admin.Server, respond func(context.Context, *Survey) Surveyed) {
	opSurvey.Handle(s, func(ctx context.Context, req surveyRequest) (surveyResponse, error) {
		if req.Survey == nil {
			return surveyResponse{}, admin.Refuse("a survey without a topic")
		}
		return surveyResponse{new(respond(ctx, req.Survey))}, nil
	})
}
