package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStatusOfAnOlderDaemon(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, ok := map[string]string{
			"/readyz": `{"ready":true}`, "/v1/cluster": `{"leader_id":1}`, "/v1/kafka": `{}`, "/v1/groups": `{"groups":[{"state":"Stable"}]}`,
		}[r.URL.Path]
		if !ok {
			w.WriteHeader(http.StatusNotFound)
			body = `{"error":"there is no ` + r.URL.Path + `"}`
		}
		fmt.Fprint(w, body)
	}))
	defer server.Close()
	r := runCommand(t, nil, "status", "--http", server.Listener.Addr().String())
	require.Equal(t, exitOK, r.code, r.stderr)
	require.Regexp(t, `1 +Stable\nneeds attention: not known\n  note: the daemon runs an older release`, r.stdout)
}
