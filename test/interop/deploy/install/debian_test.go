package install

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

const (
	suite        = "bookworm"
	unitPath     = "usr/lib/systemd/system/coordinatord.service"
	settingsPath = "etc/coordinatord/coordinatord.yaml"
)

// debianRoot is a shell in the top directory of a Debian system.
type debianRoot struct{ shell.Shell }

// newDebianRoot returns a copy of a minimal Debian system. The original stays in the cache directory.
func newDebianRoot(t *testing.T) debianRoot {
	require.Zero(t, os.Geteuid(), "debootstrap and chroot need root")
	cache, err := realkafka.CacheDir()
	require.NoError(t, err)
	root := debianRoot{shell.Shell{Dir: t.TempDir(), Env: []string{"LC_ALL=C", "TMPDIR=/tmp"}}}
	bare := filepath.Join(cache, "debian-"+suite)
	if _, err := os.Stat(bare); err != nil {
		t.Log("debootstrap into", bare)
		partial := bare + ".partial"
		require.NoError(t, os.RemoveAll(partial))
		// In a mount namespace, an interrupted debootstrap leaves nothing mounted.
		root.Run(t, "unshare", "--mount", "debootstrap", "--variant=minbase", suite, partial)
		require.NoError(t, os.Rename(partial, bare))
	}
	root.Run(t, "cp", "-a", bare+"/.", ".")
	return root
}

func (r debianRoot) chroot(t *testing.T, args ...string) string {
	t.Helper()
	return r.Run(t, append([]string{"chroot", r.Dir}, args...)...)
}

// files lists all paths except the backups that dpkg and useradd make of their databases.
func (r debianRoot) files(t *testing.T) string {
	return r.Run(t, "sh", "-c", "find . ! -name '*-' ! -name '*-old' | sort")
}

func checkDebian(t *testing.T, deb string) {
	root := newDebianRoot(t)
	root.Run(t, "cp", deb, "package.deb")
	before := root.files(t)

	t.Run("install, verify the unit, purge", func(t *testing.T) {
		root.chroot(t, "dpkg", "--install", "package.deb")
		require.Empty(t, root.chroot(t, "dpkg", "--verify", "coordinatord"))
		// The root has no systemd, and so none of the targets that units depend on. Warnings go to standard error.
		verify := []string{"sh", "-c", `systemd-analyze verify --root="$PWD" --man=no --recursive-errors=no coordinatord.service 2>&1`}
		require.Empty(t, root.Run(t, verify...))
		root.Run(t, "mv", "usr/bin/coordinatord", "moved")
		_, err := root.Try(verify...)
		require.ErrorContains(t, err, "/usr/bin/coordinatord", "systemd-analyze must look into this root")
		root.Run(t, "mv", "moved", "usr/bin/coordinatord")

		root.Run(t, "systemctl", "--root", root.Dir, "enable", "coordinatord")
		root.chroot(t, "dpkg", "--purge", "coordinatord")
		require.Equal(t, before, root.files(t))
	})
	t.Run("serve as the unit's user, reinstall, remove", func(t *testing.T) {
		root.chroot(t, "dpkg", "--install", "package.deb")
		kafka, err := kfake.NewCluster(kfake.NumBrokers(1))
		require.NoError(t, err)
		defer kafka.Close()
		port := shell.Ports(t, 4)
		settings := strings.ReplaceAll(shell.Read(t, root.Dir, settingsPath), "127.0.0.1:9192", shell.Loopback(port)) +
			fmt.Sprintf("kafka-brokers: %s\nhttp: %s\nbroker-ports: %d-%d\n", kafka.ListenAddrs()[0], shell.Loopback(port+1), port+2, port+3)
		shell.Write(t, root.Dir, settingsPath, settings)
		root.serve(t)

		root.chroot(t, "dpkg", "--install", "package.deb")
		require.Equal(t, settings, shell.Read(t, root.Dir, settingsPath))
		root.serve(t)

		state := glob(t, root.Dir, "var/lib/coordinatord/*")
		root.chroot(t, "dpkg", "--remove", "coordinatord")
		require.NoFileExists(t, filepath.Join(root.Dir, "usr/bin/coordinatord"))
		require.Equal(t, settings, shell.Read(t, root.Dir, settingsPath))
		require.Contains(t, root.chroot(t, "dpkg", "--purge", "coordinatord"), "Keeping /var/lib/coordinatord")
		require.Equal(t, state, glob(t, root.Dir, "var/lib/coordinatord/*"))
	})
}

// serve runs the unit's command as the unit's user until the daemon is ready, and stops it as systemd would.
func (r debianRoot) serve(t *testing.T) {
	directive := func(name string) string {
		return regexp.MustCompile(`(?m)^` + name + `=(.*)$`).FindStringSubmatch(shell.Read(t, r.Dir, unitPath))[1]
	}
	asUser := []string{"chroot", r.Dir, "setpriv", "--reuid", directive("User"), "--regid", directive("Group"), "--init-groups", "--no-new-privs", "--pdeathsig", "keep"}
	daemon := r.Start(t, slices.Concat(asUser, strings.Fields(directive("ExecStart")))...)
	daemon.Await(t, func() error {
		_, err := r.Try("chroot", r.Dir, "/usr/bin/coordinatord", "status", "--short", "--config", settingsPath)
		return err
	})
	uid := r.chroot(t, "id", "-u", "coordinatord")
	require.NotEqual(t, "0", uid)
	require.Contains(t, shell.Read(t, fmt.Sprintf("/proc/%d/status", daemon.Pid())), "\nUid:\t"+uid+"\t"+uid+"\t")
	ctx, cancel := context.WithTimeout(t.Context(), shell.Patience)
	defer cancel()
	require.NoError(t, daemon.Stop(ctx))
	require.NoError(t, daemon.Err())
}

// The package's unit differs from the unit for a manual installation only in its binary, its user and its secrets.
func TestUnitsAgree(t *testing.T) {
	packaged := shell.Read(t, repoDir(t), "deploy/debian/coordinatord.service")
	differs := regexp.MustCompile(`^(#|LoadCredential=|DynamicUser=)`)
	for line := range strings.Lines(shell.Read(t, repoDir(t), "deploy/coordinatord.service")) {
		if !differs.MatchString(line) {
			require.Contains(t, packaged, strings.Replace(line, "/usr/local/", "/usr/", 1))
		}
	}
}
