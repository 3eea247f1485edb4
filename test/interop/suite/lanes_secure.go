package suite

import (
	"context"
	"errors"
	"fmt"
	"regexp"
)

// SecureCluster is three daemons with TLS beside a SecureKafka of three brokers, which others use too, one after another.
type SecureCluster struct {
	*Guarded
	*replicas
	daemons *Cluster
}

// StartSecureCluster starts the daemons with their data directories and logs in dir. The flags are added.
func StartSecureCluster(ctx context.Context, bin, dir string, kafka *SecureKafka, flags ...string) (*SecureCluster, error) {
	c := &SecureCluster{}
	var err error
	c.Guarded, err = guard(dir, kafka, func(login []string) (_ Target, err error) {
		c.daemons, err = StartCluster(ctx, bin, dir, kafka.Encrypted(), kafka.Brokers()[0].ID, append(login, flags...)...)
		return c.daemons, err
	})
	if err != nil {
		return nil, err
	}
	_, beside := reach(c)
	if c.replicas, err = newReplicas(kafka.Cluster, topicOf(dir), beside...); err != nil {
		return nil, errors.Join(err, c.Guarded.Close())
	}
	return c, nil
}

// Close ends the daemons with SIGTERM and says whether all exit 0.
func (c *SecureCluster) Close() error { return errors.Join(c.close(), c.Guarded.Close()) }

// killDaemon kills the leader. Each daemon is advertised for a broker, so clients lose connections too.
func (c *SecureCluster) killDaemon(ctx context.Context) (err error) {
	if c.daemons.dead, err = c.daemons.cluster.Leader(ctx); err == nil {
		c.daemons.dead.Kill()
	}
	return err
}

// switchRefusal is what lanes enable says to a user without ALTER_CONFIGS.
var switchRefusal = regexp.MustCompile(`ALTER_CONFIGS|GROUP_AUTHORIZATION_FAILED`)

// rights lets the members read, which must not let them switch lanes on.
func (s *laneGroup) rights(ctx context.Context, target *SecureCluster) error {
	if err := target.Grant(ctx, s.topic, s.group, false); err != nil {
		return err
	}
	switch err := s.command(ctx, reader, "lanes", "enable", s.group); {
	case err == nil:
		return fmt.Errorf("%s, who may only read, has switched lanes on", reader)
	case !switchRefusal.MatchString(err.Error()):
		return err
	}
	return nil
}
