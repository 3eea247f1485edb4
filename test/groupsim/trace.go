package groupsim

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// log adds a line to the trace.
func (w *world) log(who string, what any) {
	if w.trace != nil && w.broken == nil {
		v := reflect.Indirect(reflect.ValueOf(what))
		fmt.Fprintf(w.trace, "%7.3f %s %s%s\n", w.now.Seconds(), who, strings.TrimPrefix(v.Type().Name(), "string"), brief(v))
	}
}

// untraced are fields that explain nothing.
var untraced = []string{
	"Group", "Version", "Client", "SessionTimeout", "RebalanceTimeout", "ProtocolType", "ProtocolName", "Protocols", "FreshID", "Time",
	"StateTime", "TopicsHash", "Metadata", "Interval", "Until", "Steps", "Position", "Weight", "Message",
	"Topology", "Lists", "Config", "Endpoint", "Endpoints", "EndpointsHash", "TaskOffsetInterval", "AcceptableLag", "Inputs", "Missing",
}

// brief formats a value without its zero fields and raw bytes.
func brief(v reflect.Value) string {
	switch x := v.Interface().(type) {
	case image.TopicID:
		return fmt.Sprint(x[0])
	case image.Grant:
		return fmt.Sprintf("%s#%d-%d", x.Topic, x.ID[0], x.Partition)
	case []byte:
		return "…"
	case fmt.Stringer:
		return x.String()
	}
	var parts []string
	switch v.Kind() { //nolint:exhaustive // all other kinds print well
	case reflect.Pointer:
		return brief(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, brief(v.Index(i)))
		}
		return fmt.Sprint(parts)
	case reflect.Struct:
		for i := range v.NumField() {
			if f := v.Type().Field(i); f.IsExported() && !v.Field(i).IsZero() && !slices.Contains(untraced, f.Name) {
				parts = append(parts, f.Name+":"+brief(v.Field(i)))
			}
		}
		return "{" + strings.Join(parts, " ") + "}"
	default:
		return fmt.Sprint(v)
	}
}

// Observe is given the effects of each step of the leader, unless it is nil. It must be set before the first episode.
var Observe func(effects any)
