package suite

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"
)

// Users of a SecureKafka.
const (
	owner    = "owner"    // may do everything: the daemon, and the suite
	reader   = "reader"   // may do what Grant gives it: the members
	stranger = "stranger" // may log in, and nothing else
)

// A login is how a client reaches brokers that have TLS, and ask for a password unless the user is empty.
type login struct{ ca, user, password string }

func loginOf(a *testca.Authority, user string) *login {
	return &login{a.File, user, user + "-secret"}
}

// options are those of a client that trusts an authority and logs in.
func options(a *testca.Authority, user string) []kgo.Opt {
	l := loginOf(a, user)
	return []kgo.Opt{kgo.DialTLSConfig(a.Client()), kgo.SASL(plain.Auth{User: l.user, Pass: l.password}.AsMechanism())}
}

// SecureKafka is a Kafka that has TLS, asks for a password, and grants nothing to whom it has not been told to.
type SecureKafka struct {
	*realkafka.Cluster
	authority *testca.Authority
}

// StartSecureKafka starts brokers with their certificate in dir.
func StartSecureKafka(ctx context.Context, dir string, brokers int) (*SecureKafka, error) {
	a, err := newAuthority(dir)
	if err != nil {
		return nil, err
	}
	files, err := a.Issue("kafka")
	if err != nil {
		return nil, err
	}
	users := map[string]string{}
	for _, u := range []string{owner, reader, stranger} {
		users[u] = loginOf(a, u).password
	}
	cluster, err := realkafka.Start(ctx, realkafka.Options{
		Brokers: brokers, Heap: "768m", Keystore: files.Both, SASL: &realkafka.SASL{Users: users},
		Properties: map[string]string{
			"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
			"super.users":           "User:" + owner + ";User:ANONYMOUS", // Brokers do not log in to one another.
		},
	})
	if err != nil {
		return nil, err
	}
	return &SecureKafka{cluster, a}, nil
}

func newAuthority(dir string) (*testca.Authority, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	return testca.New(dir)
}

// Guarded is a daemon with TLS beside a SecureKafka that others use too. Its certificates are not those of Kafka's authority.
type Guarded struct {
	Target
	authority *testca.Authority
	behind    *SecureKafka
}

// StartGuarded starts the daemon with a data directory and a log in dir.
func StartGuarded(ctx context.Context, bin, dir string, kafka *SecureKafka) (*Guarded, error) {
	return guard(dir, kafka, func(flags []string) (Target, error) {
		return startDaemon(ctx, bin, dir, kafka.Encrypted(), kafka.Brokers()[0].ID, flags...)
	})
}

// guard issues a certificate, and calls start with the flags of a daemon that uses it and logs in to Kafka.
func guard(dir string, kafka *SecureKafka, start func(flags []string) (Target, error)) (*Guarded, error) {
	a, err := newAuthority(dir + "-tls") // The daemon's directory is emptied.
	if err != nil {
		return nil, err
	}
	files, err := a.Issue("coordinatord")
	if err != nil {
		return nil, err
	}
	l := loginOf(kafka.authority, owner)
	password := filepath.Join(dir+"-tls", "password")
	if err := os.WriteFile(password, []byte(l.password), 0o600); err != nil {
		return nil, err
	}
	d, err := start([]string{
		"--tls-cert", files.Cert, "--tls-key", files.Key, "--kafka-security-protocol", "SASL_SSL", "--kafka-tls-ca", l.ca,
		"--kafka-sasl-mechanism", "PLAIN", "--kafka-sasl-username", l.user, "--kafka-sasl-password-file", password,
	})
	if err != nil {
		return nil, err
	}
	return &Guarded{d, a, kafka}, nil
}

func (s *Guarded) member() *login { return loginOf(s.authority, reader) }

func (s *Guarded) options() []kgo.Opt { return options(s.authority, owner) }

func (s *Guarded) kafkaOptions() []kgo.Opt { return options(s.behind.authority, owner) }

// Grant lets members read a topic in a group; or, for clients with topics of their own, do everything to topics and groups whose names begin
// with that of the topic. It returns once Kafka applies the ACLs, and fails if other users can read.
func (s *Guarded) Grant(ctx context.Context, topic, group string, own bool) error {
	rights := kadm.NewACLs().Allow("User:" + reader).AllowHosts("*").Topics(topic).Groups(group).
		ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead)
	if own {
		rights.Groups(topic).ResourcePatternType(kadm.ACLPatternPrefixed).Operations(kadm.OpAll)
	}
	if err := s.as(owner, func(admin *kadm.Client) error {
		made, err := admin.CreateACLs(ctx, rights)
		for _, r := range made {
			err = errors.Join(err, r.Err)
		}
		return err
	}); err != nil {
		return fmt.Errorf("grant rights to %s: %w", topic, err)
	}
	ends := func(ctx context.Context) func(*kadm.Client) error {
		return func(admin *kadm.Client) error {
			listed, err := admin.ListEndOffsets(ctx, topic)
			return errors.Join(err, listed.Error())
		}
	}
	if err := retry(ctx, func(ctx context.Context) error { return s.as(reader, ends(ctx)) }); err != nil {
		return fmt.Errorf("%s after it was allowed to read: %w", reader, err)
	}
	if err := s.as(stranger, ends(ctx)); !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("%s, who may do nothing, asked for the ends of %s: %w", stranger, topic, err)
	}
	return nil
}

// as has a user ask the daemon something.
func (s *Guarded) as(user string, ask func(*kadm.Client) error) error {
	client, err := kgo.NewClient(append(options(s.authority, user), kgo.SeedBrokers(strings.Split(s.Bootstrap(), ",")...))...)
	if err != nil {
		return err
	}
	defer client.Close()
	return ask(kadm.NewClient(client))
}

// Renew replaces the daemon's certificate, and returns once new connections see the new one.
func (s *Guarded) Renew(ctx context.Context) error {
	files, err := s.authority.Issue("coordinatord")
	if err != nil {
		return err
	}
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	if err != nil {
		return err
	}
	dialer := tls.Dialer{Config: s.authority.Client()}
	return retry(ctx, func(ctx context.Context) error {
		conn, err := dialer.DialContext(ctx, "tcp", s.Bootstrap())
		if err != nil {
			return err
		}
		defer func() { _ = conn.Close() }()
		if shown := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]; !shown.Equal(pair.Leaf) {
			return errors.New("the daemon shows a certificate that was replaced")
		}
		return nil
	})
}

// refusal is what clients say when they lack the right to a group.
var refusal = regexp.MustCompile(`(?i)group ?_?authorization ?_?(failed|exception)|not authorized to access (this )?group`)

// refused has the client join a group to which its user has no right, at Kafka itself and through the daemon. Both must refuse it in the same
// words, so that the client says so, and give it nothing.
func (s *scenario) refused(ctx context.Context, target *Guarded) error {
	for name, place := range map[string]struct {
		bootstrap string
		login     *login
	}{
		"refused-by-kafka":      {target.behind.Encrypted(), loginOf(target.behind.authority, reader)},
		"refused-by-the-daemon": {target.Bootstrap(), target.member()},
	} {
		client, lines := *s.client, newJournal()
		client.login = place.login
		p, err := start(&client, lines, s.dir, place.bootstrap, s.topic, "others-"+s.group, name, "")
		if err != nil {
			return err
		}
		err = retry(ctx, func(context.Context) error {
			if text, err := os.ReadFile(p.log); err != nil || !refusal.Match(text) {
				return errors.Join(err, fmt.Errorf("%s, who may not use the group, does not say so%s", name, p.lastWords()))
			}
			return nil
		})
		p.kill()
		if err != nil {
			return err
		}
		entries, _ := lines.since(0)
		for _, e := range entries {
			if e.line.Event == "record" || len(e.line.Partitions) > 0 {
				return fmt.Errorf("%s, who may not use the group, was given partitions", name)
			}
		}
	}
	return nil
}

// playSecure has members read on while the daemon's certificate is replaced; who comes later sees the new one.
func (s *scenario) playSecure(ctx context.Context, target *Guarded) {
	s.finish(ctx, s.step(ctx, "rights", func(ctx context.Context) error {
		return target.Grant(ctx, s.topic, s.group, s.client.Counts)
	}) && s.step(ctx, "refused", func(ctx context.Context) error {
		return s.refused(ctx, target)
	}) && s.step(ctx, "join", func(ctx context.Context) error {
		if err := s.start("A", "B"); err != nil {
			return err
		}
		return s.share(ctx, 0, "A", "B")
	}) && s.step(ctx, "renew", func(ctx context.Context) error {
		mark := s.journal.mark()
		if err := target.Renew(ctx); err != nil {
			return err
		}
		if err := s.start("C"); err != nil {
			return err
		}
		return s.share(ctx, mark, "A", "B", "C")
	}), "A", "B", "C")
}
