package gateway

import (
	"github.com/coordinatord/coordinatord/gateway/internal/catalog"
	"github.com/coordinatord/coordinatord/gateway/internal/clients"
)

// initFeatures gives each feature its part of the configuration.
func (s *Server) initFeatures() {
	cfg, metadata := &s.cfg, s.dir.metadata
	s.catalog = &catalog.Catalog{Context: s.ctx, Metadata: metadata, Lanes: cfg.Lanes, Scaling: cfg.Scaling}
	s.clients = clients.NewRegistry(s.catalog, s.wire.Log)
}
