package gateway

import (
	"github.com/coordinatord/coordinatord/internal/lane"
)

// Lanes is the source of the lane tables.
type Lanes interface {
	// LaneTables returns the tables that this daemon has applied, nil if there are none, and a channel that is closed when they are
	// replaced. Any goroutine may call it; it must not block.
	LaneTables() (tables *lane.Tables, replaced <-chan struct{})
}

type noLanes struct{}

func (noLanes) LaneTables() (*lane.Tables, <-chan struct{}) { return nil, nil }

// laneTables returns the present tables; nil if no topic has one.
func (s *Server) laneTables() *lane.Tables {
	tables, _ := s.cfg.Lanes.LaneTables()
	return tables
}

// sender identifies the client of a request on this connection.
func (u *upstream) sender(clientID string) lane.Client {
	return lane.Client{ID: clientID, Host: u.host}
}
