package image

import (
	"slices"
	"strings"
)

func keepString(old, now string) string {
	if old == now {
		return old
	}
	return strings.Clone(now)
}

func cloneMember(from, old *MemberImage) MemberImage {
	if old == nil {
		old = &MemberImage{}
	}
	to := MemberImage{
		MemberID:         keepString(old.MemberID, from.MemberID),
		InstanceID:       CloneInstance(from.InstanceID),
		Client:           Client{ID: keepString(old.Client.ID, from.Client.ID), Host: keepString(old.Client.Host, from.Client.Host)},
		SessionTimeout:   from.SessionTimeout,
		RebalanceTimeout: from.RebalanceTimeout,
		Protocols:        old.Protocols,
		Assignment:       old.Assignment,
	}
	if !EqualProtocols(old.Protocols, from.Protocols) {
		to.Protocols = CloneProtocols(from.Protocols)
	}
	if !equalBytes(old.Assignment, from.Assignment) {
		to.Assignment = slices.Clone(from.Assignment)
	}
	return to
}

// CloneInstance copies an instance id, which may be nil, out of the caller's buffer.
func CloneInstance(id *string) *string {
	if id == nil {
		return nil
	}
	clone := strings.Clone(*id)
	return &clone
}

// EqualProtocols compares names and metadata, in order.
func EqualProtocols(a, b []Protocol) bool {
	return slices.EqualFunc(a, b, func(x, y Protocol) bool {
		return x.Name == y.Name && equalBytes(x.Metadata, y.Metadata)
	})
}

func equalBytes(a, b []byte) bool { return string(a) == string(b) } // which copies nothing

// CloneProtocols copies names and bytes, so that the caller's buffer is not retained.
func CloneProtocols(list []Protocol) []Protocol {
	if len(list) == 0 {
		return nil
	}
	size := 0
	for i := range list {
		size += len(list[i].Name) + len(list[i].Metadata)
	}
	buf := make([]byte, 0, size)
	out := make([]Protocol, len(list))
	for i := range list {
		buf = append(buf, list[i].Metadata...)
		n := len(buf)
		out[i].Metadata = buf[n-len(list[i].Metadata) : n : n]
		out[i].Name = strings.Clone(list[i].Name)
	}
	return out
}

// cloneStrings copies a list; strings that are in the old one are not copied again. A record may hold very many.
func cloneStrings(old, from []string) []string {
	if slices.Equal(old, from) {
		return old
	}
	at := make(map[string]string, len(old))
	for _, s := range old {
		at[s] = s
	}
	to := make([]string, len(from))
	for i := range from {
		if s, ok := at[from[i]]; ok {
			to[i] = s
		} else {
			to[i] = strings.Clone(from[i])
		}
	}
	return to
}
