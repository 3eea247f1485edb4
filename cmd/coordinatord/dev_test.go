package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/raftstore"
)

func TestDefaultListenerOfDev(t *testing.T) {
	dir := t.TempDir()
	writeIdentity := func(closedPorts bool) {
		text, err := json.Marshal(raftstore.Identity{Format: 2, NodeID: 1, LogStore: "segments", ClosedPorts: closedPorts})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "meta"), text, 0o600))
	}
	writeIdentity(true)
	cfg := daemon.DefaultConfig()
	cfg.DataDir, cfg.Listen = dir, devListen
	for host, want := range map[string]string{"localhost": devListen, "127.0.0.1": devListen, "box.example.com": ":9192"} {
		cfg.AdvertiseHost = host
		listen, open := devListens(&cfg)
		require.Equal(t, want, listen, host)
		require.False(t, open)
	}
	writeIdentity(false)
	cfg.AdvertiseHost = "localhost"
	listen, open := devListens(&cfg)
	require.Equal(t, ":9192", listen, "the directory of a release that listened everywhere")
	require.True(t, open)
}
