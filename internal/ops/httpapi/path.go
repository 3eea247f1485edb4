package httpapi

import (
	"net/http"
	"net/url"
	"strings"
)

// MaxTargetBytes is the longest path with its query that is sure to be served. It holds Kafka's longest group name, 32767
// bytes, with every byte escaped.
const MaxTargetBytes = 112 << 10

// LanesPath is the path of the list of groups with lanes.
const LanesPath = "/v1/lanes"

const groupPrefix = "/v1/groups/"

// GroupPath returns the path of a group of any name.
func GroupPath(name string) string {
	if name == "." || name == ".." { // unescaped, they are steps in the path
		return groupPrefix + strings.Repeat("%2E", len(name))
	}
	return groupPrefix + url.PathEscape(name)
}

// groupRoutes serves /v1/groups/{group} and the paths below it. A wildcard of [http.ServeMux] would not match the name "/".
func groupRoutes(group http.HandlerFunc, below map[string]http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		escaped, rest, deeper := strings.Cut(strings.TrimPrefix(r.URL.EscapedPath(), groupPrefix), "/")
		name, err := url.PathUnescape(escaped)
		if query := r.URL.Query(); name == "-" && query.Has("group") { // browsers drop "." and ".." from a path, even when escaped
			name = query.Get("group")
		}
		r.SetPathValue("group", name)
		switch {
		case err != nil || deeper && below[rest] == nil:
			noRoute(w, r)
		case deeper:
			onlyGet(below[rest]).ServeHTTP(w, r)
		default:
			onlyGet(group).ServeHTTP(w, r)
		}
	}
}

// isLagPath reads the escaped path, as groupRoutes does, since a group's name may end in "/lag".
func isLagPath(u *url.URL) bool {
	below, ok := strings.CutPrefix(u.EscapedPath(), groupPrefix)
	_, route, _ := strings.Cut(below, "/")
	return ok && route == "lag"
}

func noRoute(w http.ResponseWriter, r *http.Request) {
	write(w, http.StatusNotFound, Problem{"there is no " + r.URL.Path})
}
