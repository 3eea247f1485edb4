package gateway

import "github.com/coordinatord/coordinatord/gateway/internal/catalog"

// initFeatures gives each feature its part of the configuration.
func (s *Server) initFeatures() {
	cfg, metadata := &s.cfg, s.dir.metadata
	s.catalog = &catalog.Catalog{Context: s.ctx, Metadata: metadata, Lanes: cfg.Lanes, Scaling: cfg.Scaling}
}
