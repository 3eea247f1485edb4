package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

const loginUser, loginPassword = "bench", "bench-secret"

// logins has a thousand clients connect at once, log in, and ask for metadata, through the daemon and at Kafka itself.
func logins(ctx context.Context, e *env) error {
	done, err := e.another(ctx, realkafka.Options{
		Heap: "512m", SASL: &realkafka.SASL{Users: map[string]string{loginUser: loginPassword}},
		Properties: map[string]string{"group.initial.rebalance.delay.ms": "0"},
	})
	if err != nil {
		return err
	}
	defer done()
	d, err := e.daemon(ctx, "--kafka-security-protocol", "SASL_PLAINTEXT", "--kafka-sasl-mechanism", "PLAIN",
		"--kafka-sasl-username", loginUser, "--kafka-sasl-password", loginPassword)
	if err != nil {
		return err
	}
	defer d.Kill()
	clients := 1000
	if e.quick {
		clients = 50
	}
	took := map[string]spread{}
	for round := range e.rounds(7) + 1 {
		for _, addr := range turns([]string{e.kafka, d.Bootstrap}, round) {
			if err := e.flushDisk(ctx); err != nil {
				return err
			}
			begin := time.Now()
			if err := logInAtOnce(ctx, addr, clients); err != nil {
				return err
			}
			all := time.Since(begin)
			e.say("%d clients log in at %s: %v", clients, addr, all.Round(time.Millisecond))
			if round > 0 {
				took[addr] = append(took[addr], float64(all.Milliseconds()))
			}
		}
	}
	ours, theirs := took[d.Bootstrap], took[e.kafka]
	ratio := ours.over(theirs)
	e.table.add(row{
		fmt.Sprintf("%d clients log in at once, ms until all are served", clients), fmt.Sprintf("%.0f", ours.median()), fmt.Sprintf("%.0f", theirs.median()),
		ratio.String(), "<= 1.2 x", verdictIf(ratio.median() <= 1.2),
	})
	return nil
}

// logInAtOnce returns when the last client has its answer.
func logInAtOnce(ctx context.Context, addr string, clients int) error {
	g, _ := errgroup.WithContext(ctx)
	for range clients {
		g.Go(func() error {
			c, err := load.Dial(addr)
			if err != nil {
				return err
			}
			defer c.Close()
			return logIn(c)
		})
	}
	return g.Wait()
}

func logIn(c *load.Conn) error {
	hello := kmsg.NewPtrSASLHandshakeRequest()
	hello.SetVersion(1)
	hello.Mechanism = "PLAIN"
	resp, err := c.Request(hello)
	if err != nil {
		return err
	}
	login := kmsg.NewPtrSASLAuthenticateRequest()
	login.SetVersion(1)
	login.SASLAuthBytes = []byte("\x00" + loginUser + "\x00" + loginPassword)
	known, err := c.Request(login)
	if err != nil {
		return err
	}
	if err := errors.Join(kerr.ErrorForCode(resp.(*kmsg.SASLHandshakeResponse).ErrorCode), kerr.ErrorForCode(known.(*kmsg.SASLAuthenticateResponse).ErrorCode)); err != nil {
		return err
	}
	meta := kmsg.NewPtrMetadataRequest()
	meta.SetVersion(4)
	meta.Topics = []kmsg.MetadataRequestTopic{}
	_, err = c.Request(meta)
	return err
}
