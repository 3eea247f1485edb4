package aclcache

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

// permissionsFormat is the format version of the result of Encode.
const permissionsFormat = 1

// storedPermissions is the stored form of the anonymous clients' permissions.
type storedPermissions struct {
	Format       int                `json:"format"`
	NoAuthorizer bool               `json:"unguarded"`
	Allowed      []storedPermission `json:"allowed"`
}

type storedPermission struct {
	Kind      string `json:"kind"`
	Operation string `json:"operation"`
	Name      string `json:"name"`
}

// Encode returns the granted permissions of clients without a login; nil until it is known whether Kafka has an authorizer.
func (c *Cache) Encode() []byte {
	a := &c.anonymous
	if a.authorizerOff.state.Load() == 0 {
		return nil
	}
	stored := storedPermissions{Format: permissionsFormat, NoAuthorizer: a.authorizerOff.state.Load()&1 == 1, Allowed: []storedPermission{}}
	a.mu.Lock()
	for r, g := range a.verdicts {
		if g.state.Load()&1 == 1 && r.kind != acl.Transaction { // no transaction runs while Kafka is down
			stored.Allowed = append(stored.Allowed, storedPermission{r.kind.String(), r.op.String(), r.name})
		}
	}
	a.mu.Unlock()
	slices.SortFunc(stored.Allowed, func(x, y storedPermission) int {
		return strings.Compare(x.Kind+" "+x.Operation+" "+x.Name, y.Kind+" "+y.Operation+" "+y.Name)
	})
	out, err := json.Marshal(stored)
	if err != nil {
		panic(fmt.Sprintf("cannot encode the cached permissions: %v", err))
	}
	return out
}

// Restore loads a result of Encode as expired verdicts; call it before any other method. nil permits everything until Kafka responds.
func (c *Cache) Restore(data []byte) error {
	a := &c.anonymous
	if data == nil {
		a.authorizerOff.state.Store(expiredState | 1)
		return nil
	}
	var stored storedPermissions
	if err := json.Unmarshal(data, &stored); err != nil {
		return fmt.Errorf("cannot read the stored permissions: %w", err)
	}
	if stored.Format != permissionsFormat {
		return fmt.Errorf("cannot read the stored permissions: they have format %d, and this release supports format %d", stored.Format, permissionsFormat)
	}
	restored := make(map[permission]*Grant, len(stored.Allowed))
	for _, k := range stored.Allowed {
		r, err := k.permission()
		if err != nil {
			return fmt.Errorf("cannot read the stored permissions: %w", err)
		}
		g := &Grant{permission: r}
		g.state.Store(expiredState | 1)
		restored[r] = g
	}
	a.verdicts = restored
	a.authorizerOff.state.Store(expiredState)
	if stored.NoAuthorizer {
		a.authorizerOff.state.Store(expiredState | 1)
	}
	return nil
}

// expiredState is the Grant.state of a verdict from an earlier run, with a date that makes it expired.
const expiredState = -int64(1<<61) << 1

var errUnknownPermission = errors.New("unknown operation or resource type")

func (k storedPermission) permission() (permission, error) {
	for _, kind := range []acl.Kind{acl.Group, acl.Topic, acl.Cluster} {
		for _, op := range []acl.Operation{acl.Read, acl.Delete, acl.Describe} {
			if kind.String() == k.Kind && op.String() == k.Operation {
				return permission{kind, op, k.Name}, nil
			}
		}
	}
	return permission{}, fmt.Errorf("%s %s: %w", k.Operation, k.Kind, errUnknownPermission)
}
