package oneport

import (
	"crypto/tls"
	"debug/buildinfo"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	domain  = ".kafka.localhost"
	daemons = 3
	// The brokers' ids would share one of 32 broker ports, and one of the 8 that a daemon under test has.
	lowBroker, highBroker = 4, 100
)

func TestMain(m *testing.M) {
	testbed.Main(m, realkafka.Options{
		Brokers: 2, FirstID: lowBroker, IDStep: highBroker - lowBroker, OneController: true, Heap: "512m", Properties: testbed.Properties(nil),
	})
}

// A front is a bed whose daemons advertise one port.
type front struct {
	*testbed.Bed
	ca   *testca.Authority
	port int
}

// start runs the daemons. The last one is oldBinary unless that is empty; it gets none of the flags for one port.
func start(t *testing.T) *front {
	ports, err := realkafka.ReservePorts(1)
	require.NoError(t, err)
	t.Cleanup(ports.Release)
	ca, err := testca.New(t.TempDir())
	require.NoError(t, err)
	f := &front{ca: ca, port: ports.Numbers[0]}
	f.Bed = testbed.Start(t, testbed.Options{
		Daemons: daemons, Topic: testbed.Topic{Partitions: partitions},
		Args: []string{"--lanes-groups", ".*"},
		Prepare: func(n *lab.Node) {
			cert, err := ca.IssueFor(fmt.Sprint("n", n.ID), "*"+domain, "127.0.0.1")
			require.NoError(t, err)
			n.SetArgs(lab.WithFlags(n.Args, "--first-broker-id", "", "--tls-cert", cert.Cert, "--tls-key", cert.Key))
			f.configure(n)
		},
	})
	return f
}

func (f *front) address(label string) string { return fmt.Sprintf("%s%s:%d", label, domain, f.port) }

func (f *front) configure(n *lab.Node) {
	n.SetArgs(lab.WithFlags(n.Args, "--advertise-template", f.address("b{broker}-n{node}"), "--proxy-protocol-from", "127.0.1.0/24"))
}

// startHAProxy runs the shipped configuration. As behind source NAT, each daemon sees a client's connections from another address.
func (f *front) startHAProxy() {
	shipped, err := os.ReadFile("../../../deploy/haproxy.cfg")
	require.NoError(f.T, err)
	addr := fmt.Sprint("127.0.0.1:", f.port)
	local := []string{"bind :443", "bind " + addr, "example.com:443", ""}
	for _, n := range f.Daemons.Nodes {
		local = append(local, fmt.Sprintf("c%d.example.com:9192", n.ID), fmt.Sprintf("%s source 127.0.1.%d", n.Bootstrap, n.ID))
	}
	config := strings.NewReplacer(local...).Replace(string(shipped))
	require.NotContains(f.T, config, "example.com")
	require.Contains(f.T, config, addr)
	testbed.StartProcess(f.T, "HAProxy", exec.Command("haproxy", "-db", "-f", f.write("haproxy.cfg", config)))
	f.Await("HAProxy leads each name to its daemon", func(c *assert.CollectT) {
		for _, node := range []string{"n1", "n1", "n2", "n2", "n3", "n3"} { // not by round robin
			config := f.ca.Client()
			config.ServerName = "b4-" + node + domain
			conn, err := tls.Dial("tcp", addr, config)
			require.NoError(c, err)
			conn.Close()
			require.Equal(c, node, conn.ConnectionState().PeerCertificates[0].Subject.CommonName)
		}
	})
}

// asClient makes a command trust the daemons, and resolve their names from a file: DNS is never asked.
func (f *front) asClient(cmd *exec.Cmd) *exec.Cmd {
	hosts := []string{"127.0.0.1 localhost", "127.0.0.1 bootstrap" + domain}
	for _, n := range f.Daemons.Nodes {
		for _, b := range f.Kafka.Brokers() {
			hosts = append(hosts, fmt.Sprintf("127.0.0.1 b%d-n%d%s", b.ID, n.ID, domain))
		}
	}
	file := f.write("hosts", strings.Join(hosts, "\n")+"\n")
	cmd.Env = append(cmd.Environ(), member.CAVariable+"="+f.ca.File, member.UserVariable+"=", member.PasswordVariable+"=",
		"LD_PRELOAD=libnss_wrapper.so", "NSS_WRAPPER_HOSTS="+file, "GODEBUG=netdns=cgo", "JDK_JAVA_OPTIONS=-Djdk.net.hosts.file="+file)

	loader := exec.Command("true")
	loader.Env = cmd.Env
	complaint, err := loader.CombinedOutput()
	require.NoError(f.T, err)
	require.Empty(f.T, string(complaint), "make interop SUITE=one-port provides nss_wrapper")
	if build, err := buildinfo.ReadFile(cmd.Path); err == nil {
		require.Contains(f.T, build.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "1"}, "Go's own resolver ignores nss_wrapper")
	}
	return cmd
}

func (f *front) write(name, text string) (path string) {
	path = filepath.Join(f.T.TempDir(), name)
	require.NoError(f.T, os.WriteFile(path, []byte(text), 0o600))
	return path
}
