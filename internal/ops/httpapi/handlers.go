package httpapi

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"

	"go.uber.org/zap"
)

type handlers struct {
	src     Source
	forward func(ctx context.Context, target string) (status int, body []byte, err error) // may be nil
	log     *zap.Logger

	noKeySearch    bool
	attentionCache attentionCache
}

// live reports that the process responds. It checks no other process, because a failure would trigger a restart that does not help.
func (h *handlers) live(w http.ResponseWriter, _ *http.Request) {
	write(w, http.StatusOK, map[string]bool{"live": true})
}

func (h *handlers) ready(w http.ResponseWriter, _ *http.Request) {
	reasons := h.src.Reasons()
	if len(reasons) > 0 {
		write(w, http.StatusServiceUnavailable, Readiness{Reasons: reasons})
		return
	}
	write(w, http.StatusOK, Readiness{Ready: true, Reasons: []string{}})
}

// cluster asks the other daemons only on request, because one that hangs delays the response.
func (h *handlers) cluster(w http.ResponseWriter, r *http.Request) {
	var c Cluster
	switch probe := r.URL.Query().Get("probe"); probe {
	case "", "false":
		c = h.src.Cluster()
	case "true":
		c = h.src.ProbeCluster(r.Context())
	default:
		write(w, http.StatusBadRequest, Problem{fmt.Sprintf("probe is true or false, not %q", probe)})
		return
	}
	if c.Nodes == nil {
		c.Nodes = []Node{}
	}
	write(w, http.StatusOK, c)
}

func (h *handlers) kafka(w http.ResponseWriter, _ *http.Request) {
	k := h.src.Kafka()
	if k.Brokers == nil {
		k.Brokers = []int32{}
	}
	write(w, http.StatusOK, k)
}

// views lists the views of topics, which every daemon knows.
func (h *handlers) views(w http.ResponseWriter, _ *http.Request) {
	list, ok := h.src.Views()
	if !ok {
		write(w, http.StatusServiceUnavailable, Problem{"the views are not known yet: the daemon is starting"})
		return
	}
	if list == nil {
		list = []View{}
	}
	write(w, http.StatusOK, Views{list})
}

func (h *handlers) lanes(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	list, err := h.src.Lanes(ctx)
	if err != nil {
		h.fail(w, r, err)
		return
	}
	write(w, http.StatusOK, list)
}

func (h *handlers) checkLanes(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	report, err := h.src.CheckLanes(ctx, r.PathValue("group"))
	if err != nil {
		h.fail(w, r, err)
		return
	}
	write(w, http.StatusOK, report)
}

func (h *handlers) group(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	name := r.PathValue("group")
	g, ok, err := h.src.Group(ctx, name)
	switch {
	case err != nil:
		h.fail(w, r, err)
	case !ok:
		write(w, http.StatusNotFound, Problem{"there is no group " + name})
	default:
		if g.Members == nil {
			g.Members = []Member{}
		}
		if g.Offsets == nil {
			g.Offsets = []Offset{}
		}
		for i := range g.Members {
			if g.Members[i].Assignment == nil {
				g.Members[i].Assignment = []TopicPartition{}
			}
		}
		write(w, http.StatusOK, g)
	}
}

// key serves the owner of a key. The key is text or, with key_encoding=hex, bytes in hexadecimal.
func (h *handlers) key(w http.ResponseWriter, r *http.Request) {
	q, err := keyQuery(r)
	if err != nil {
		write(w, http.StatusBadRequest, Problem{err.Error()})
		return
	}
	if h.noKeySearch && q.Partition < 0 {
		write(w, http.StatusForbidden, Problem{"key search is closed by --http-key-search=false: give the key's partition"})
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
	defer cancel()
	k, err := h.src.Key(ctx, q)
	h.respond(w, r, k, err)
}

// respond writes the result of a [Source], or its error.
func (h *handlers) respond(w http.ResponseWriter, r *http.Request, result any, err error) {
	switch {
	case errors.Is(err, ErrNotFound):
		write(w, http.StatusNotFound, Problem{err.Error()})
	case err != nil:
		h.fail(w, r, err)
	default:
		write(w, http.StatusOK, result)
	}
}

// groupParameters parses the query of /v1/groups/{group}/route, which may have group and the known parameters, each once. hint names
// the known ones in an error.
func groupParameters(r *http.Request, route, hint string, known ...string) (url.Values, error) {
	params, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, fmt.Errorf("cannot parse the query: %w", err)
	}
	for name, values := range params {
		switch {
		case name == "group" && values[0] != r.PathValue("group"):
			return nil, errors.New("the path names another group; with the parameter group, the path is /v1/groups/-/" + route)
		case name != "group" && !slices.Contains(known, name):
			return nil, fmt.Errorf("there is no parameter %s; %s", name, hint)
		case len(values) > 1:
			return nil, fmt.Errorf("%s is given twice", name)
		}
	}
	return params, nil
}

func keyQuery(r *http.Request) (KeyQuery, error) {
	params, err := groupParameters(r, "key", "there are topic, key, partition and key_encoding", "topic", "key", "partition", "key_encoding")
	if err != nil {
		return KeyQuery{}, err
	}
	q := KeyQuery{Group: r.PathValue("group"), Topic: params.Get("topic"), Partition: -1}
	if q.Topic == "" {
		return KeyQuery{}, errors.New("topic is missing")
	}
	if !params.Has("key") {
		return KeyQuery{}, errors.New("key is missing; an empty one is written key=")
	}
	switch encoding := params.Get("key_encoding"); encoding {
	case "", "text":
		q.Key = []byte(params.Get("key"))
	case "hex":
		q.Key, err = hex.DecodeString(params.Get("key"))
		if err != nil {
			return KeyQuery{}, errors.New("key is not hexadecimal: each byte takes two of the digits 0-9 and a-f, as in 00ff")
		}
	default:
		return KeyQuery{}, fmt.Errorf("key_encoding is text or hex, not %q", encoding)
	}
	if params.Has("partition") {
		n, err := strconv.ParseInt(params.Get("partition"), 10, 32)
		if err != nil || n < 0 {
			return KeyQuery{}, fmt.Errorf("partition is a number from 0 on, not %q", params.Get("partition"))
		}
		q.Partition = int32(n)
	}
	return q, nil
}

func (h *handlers) fail(w http.ResponseWriter, r *http.Request, err error) {
	status, body, err := h.forwardToLeader(r, err)
	if err != nil {
		h.refuse(w, r, err)
		return
	}
	writeJSON(w, status, body)
}

// forwardToLeader forwards a request that has failed with cause, if another daemon can serve it. The error is the one for the client.
func (h *handlers) forwardToLeader(r *http.Request, cause error) (status int, body []byte, err error) {
	if !errors.Is(cause, ErrUnavailable) || h.forward == nil {
		return 0, nil, cause
	}
	status, body, err = h.forward(r.Context(), r.URL.RequestURI()) // It has a time limit of its own.
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return 0, nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	case err != nil:
		return 0, nil, cause
	}
	return status, body, nil
}

func (h *handlers) refuse(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, ErrUnavailable) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		w.Header().Set("Retry-After", "1")
		write(w, http.StatusServiceUnavailable, Problem{err.Error()})
		return
	}
	h.log.Warn("cannot serve an HTTP request", zap.String("path", r.URL.Path), zap.Error(err))
	write(w, http.StatusInternalServerError, Problem{err.Error()})
}
