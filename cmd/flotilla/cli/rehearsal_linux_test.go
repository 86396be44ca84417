package cli

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/flotillakv/flotilla/internal/testkit/testlength"
	"github.com/flotillakv/flotilla/internal/testkit/wait"
	"github.com/flotillakv/flotilla/kv/client"
)

// rehearsal is the shell of an administrator. TestMain has put flotilla on the PATH.
type rehearsal struct {
	t   *testing.T
	dir string
}

func (r rehearsal) shell(script string) *exec.Cmd {
	c := exec.Command("sh", "-ec", script)
	c.Dir = r.dir
	c.Env = append(os.Environ(), "FLOTILLA_CLIENT_DIR=prod/admin", "XDG_STATE_HOME="+r.dir, "GORACE=atexit_sleep_ms=0")
	return c
}

func (r rehearsal) run(script string, code int, output string) string {
	r.t.Helper()
	c := r.shell(script)
	out, _ := c.CombinedOutput() // the code says the same
	require.Equal(r.t, code, c.ProcessState.ExitCode(), "%s", out)
	require.Regexp(r.t, output, string(out))
	return string(out)
}

func (r rehearsal) until(script, output string) {
	r.t.Helper()
	wait.NoError(r.t, script, func() error {
		out, _ := r.shell(script).CombinedOutput() // a failure does not match
		if strings.Contains(string(out), output) {
			return nil
		}
		time.Sleep(150 * time.Millisecond) //sleep: each attempt starts a process, which is expensive
		return fmt.Errorf("%q is not in: %s", output, out)
	})
}

// startPrinted runs the commands with which flotilla init starts processes, until the test ends.
func (r rehearsal) startPrinted(output string) {
	r.run(regexp.MustCompile(`mkdir .*`).FindString(output), 0, "")
	for _, line := range regexp.MustCompile(`(?m)^  (.*) &$`).FindAllStringSubmatch(output, -1) {
		c := r.shell(line[1])
		c.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		c.Stdout = new(strings.Builder) // makes Wait last until the shell's child has ended too
		require.NoError(r.t, c.Start())
		r.t.Cleanup(func() {
			require.NoError(r.t, syscall.Kill(-c.Process.Pid, syscall.SIGKILL))
			err := c.Wait()
			_, logFile, _ := strings.Cut(line[1], "2>>")
			log, _ := os.ReadFile(filepath.Join(r.dir, logFile)) // only for the message
			require.ErrorContains(r.t, err, "killed", "%s\n%s", line[1], log)
		})
	}
}

func TestRehearsal(t *testing.T) {
	testlength.SkipIfShort(t)
	t.Parallel()
	r := rehearsal{t, t.TempDir()}
	network := fmt.Sprintf("127.%d.%d", 1+rand.IntN(254), rand.IntN(255))

	r.startPrinted(r.run(fmt.Sprintf("flotilla init prod --zones a,b,c --hosts %s.1,%[1]s.2,%[1]s.3", network), 0, "new cluster"))
	r.until("flotilla status", "(transactional) is healthy")
	r.run("flotilla status", 0, `^cluster prod, id \d+ `)
	r.until("flotilla status", "1 store or 1 zone or 1 scheduler")
	r.startPrinted(r.run("flotilla init prod --backup backups", 0, "existing cluster"))
	r.run("flotilla app add shop", 0, "shop may read and write keyspace shop")

	// The manual's test and make campaign NAME=production also restart and remove hosts.
	r.until("flotilla host list | grep -cE ': up +up '", "3")
	r.run("flotilla host can-stop --wait "+network+".2", 0, "host "+network+".2 can stop")
	r.run("flotilla host can-stop --wait "+network+".9", 3, "flotilla host list")
	r.run("flotilla host remove --yes "+network+".9", 3, "not found")
	r.run("flotilla host remove --yes "+network+".2:20160", 2, "without a port")
	r.run("flotilla host remove "+network+".2", 2, "nothing was changed")

	// The application's folder works wherever it is, and only in its keyspace.
	r.run("mv prod/shop moved", 0, "")
	shop, err := client.DialDir(t.Context(), filepath.Join(r.dir, "moved"), client.Options{})
	require.NoError(t, err)
	defer shop.Close()
	_, err = shop.Txn().Put(t.Context(), []byte("order"), []byte("paid"))
	require.NoError(t, err)
	r.run("flotilla kv get order --keyspace shop", 0, "paid")
	r.run("! flotilla kv get order --client-dir moved --keyspace DEFAULT", 0, "permission denied")
	r.run("flotilla kv watch --since 10m --until now --client-dir moved 2>/dev/null | cut -f 2", 0, "^put\n$")
	r.run("flotilla lock job --client-dir moved -- flotilla kv get order", 0, "paid")

	// Mistakes leave no folder behind.
	r.run("flotilla app add shop", 4, "keyspace shop exists")
	r.run("flotilla app add backup", 2, "the cluster itself uses the name")
	r.run("flotilla app add ../x", 2, "cannot name an application")
	r.run("flotilla app add reports --keyspace shpo", 3, "not found")
	r.run("flotilla app add reports --client-dir moved", 2, "needs the authority's key")
	r.run("flotilla cert rotate --dir prod/admin", 2, "is a client's folder")
	r.run("flotilla store remove "+network+".9:20160", 4, "0 stores have the address")
	r.run("flotilla store remove "+network+".1", 4, `store \d`) // the others could not take its replicas
	r.run("ls prod | grep -v ^127", 0, "^admin\n$")

	r.run("flotilla app add reports --keyspace shop --read-only", 0, "reports may read keyspace shop")
	r.run("flotilla app add reports --keyspace shop", 4, "is not overwritten")
	r.until("flotilla kv get order --client-dir prod/reports", "paid")
	r.run("! flotilla kv put order open --client-dir prod/reports", 0, "permission denied")
	r.run("flotilla cert add monitor --role client --dir prod; flotilla status --client-dir prod/monitor", 0, "3 stores up")

	// The gateways open the port of an application without a restart.
	r.run("flotilla app add kube --etcd --keyspace shop", 4, "is not for etcd's API")
	r.run("flotilla app add kube --etcd", 0, "(?s)--endpoints https://"+network+".1:8380,.* get greeting")
	r.run("flotilla app add audit --keyspace kube --read-only -o json", 0, `\.3:8380"\]}`)
	r.run("flotilla kv put a b --client-dir prod/kube", 4, "Try: etcdctl")
	r.run("grep -c :8380 prod/kube/client.toml; ! grep :8379 prod/kube/client.toml", 0, "1")
	r.until("flotilla app show kube", fmt.Sprintf("https://%s.1:8380,https://%[1]s.2:8380,https://%[1]s.3:8380", network))
	r.run("flotilla app list --client-dir prod/reports | wc -l", 0, "^2\n$")
	r.replaceAndRemoveApps()
	r.replaceCredentials()
	r.addOneNameTwice()

	r.until("flotilla backup list backups", " complete")
	r.until("cat prod/*/backup.log", "a second replica has the same")
}

// replaceAndRemoveApps continues TestRehearsal.
func (r rehearsal) replaceAndRemoveApps() {
	// A further folder changes no permission, and leaves the earlier ones valid.
	r.run("flotilla app add shop --keyspace kube", 4, "user shop exists")
	r.run("mv prod/reports copy; flotilla app add reports --keyspace shop", 0, "reports may read keyspace")
	r.run("rm -r prod/audit; sed -i s/:8380/:8379/g prod/kube/client.toml; flotilla app folders", 0,
		"audit may read keyspace kube at .*:8380\n.*kube may .*:8380\n.*shop may read and write keyspace shop\n$")
	r.run("for dir in moved copy prod/shop; do flotilla kv get order --client-dir $dir; done", 0, "paid")

	r.run("flotilla app remove shop --drop-keyspace --yes", 4, `"reports" also uses`)
	r.run("flotilla app remove backup --yes", 2, "the cluster itself")
	r.run("flotilla app remove monitor --yes", 3, "not found")
	r.run("flotilla app remove reports --yes; ! test -e prod/reports", 0, "shop keeps its data")
	r.until("flotilla kv get order --client-dir copy", "is revoked")
	r.run("flotilla kv get order --client-dir moved", 0, "paid")

	r.run("flotilla cert add alice --role admin --dir prod; mv prod/alice .; flotilla status --client-dir alice", 0, "stores up")
	r.run("flotilla app add alice", 4, "an administrator has the name")
	r.run("flotilla cert add bob --role admin --dir prod; mv prod/bob .; flotilla app add bob", 0, "If a client had the name bob")
	r.run("flotilla access show --client-dir bob", 0, "bob") // the cluster could not know of this administrator
	r.run("flotilla access grant offsite backup && flotilla app add offsite", 4, "user offsite exists")

	// A user whose key was replaced is no longer revoked.
	r.run("flotilla access revoke --user alice --yes; rm -r alice; flotilla cert add alice --role admin --dir prod; mv prod/alice .", 0, "revoked")
	r.run("flotilla status --client-dir alice && flotilla app add alice", 4, "an administrator has the name")

	// The keys of a name that is used again are closed to its earlier certificates.
	r.run("mv prod/monitor earlier; flotilla app add monitor --keyspace shop", 0, "may read and write")
	r.until("flotilla kv get order --client-dir prod/monitor", "paid")
	r.run("! flotilla kv get order --client-dir earlier --keyspace shop", 0, "is revoked")
}

// replaceCredentials continues TestRehearsal.
func (r rehearsal) replaceCredentials() {
	r.run("flotilla access token enable; flotilla access token add scraper", 0, "has no grant")
	r.run("flotilla app add scraper", 4, "user scraper has a token")
	r.run("flotilla access token list scraper; ! flotilla keyspace show scraper", 0, "valid")

	r.run("cp -r prod/shop stolen; flotilla access token add shop; flotilla app rekey shop", 2, "add --yes")
	r.run("flotilla app rekey nobody --yes", 3, "not found")
	r.run("flotilla app rekey shop --yes; ! flotilla access token list | grep shop", 0, "its tokens are revoked too")
	r.run("! flotilla kv get order --client-dir stolen", 0, "is revoked")
	r.run("flotilla kv get order --client-dir prod/shop", 0, "paid")

	// Both commands repair the folder of flotilla cert add, which names neither keyspace nor port.
	const stolen = "flotilla access revoke --user kube --yes; "
	r.run(stolen+"rm -r prod/kube; flotilla cert add kube --role client --dir prod; flotilla app rekey kube --yes --token", 0, ":8380")
	r.run("grep :8380 prod/kube/client.toml; flotilla access token list kube", 0, "valid")
	r.run(stolen+"flotilla app add kube --keyspace kube; grep :8380 prod/kube/client.toml", 0, "revoked too\n.*replacing prod/kube")
}

// addOneNameTwice continues TestRehearsal, with two operators who each have a copy of the folders.
func (r rehearsal) addOneNameTwice() {
	r.run("cp -r prod second", 0, "")
	for i := range 3 {
		name, commands := fmt.Sprint("race-", i), make(map[string]*exec.Cmd)
		for _, dir := range []string{"prod", "second"} {
			commands[dir] = r.shell(fmt.Sprintf("flotilla app add %s --keyspace shop --client-dir %s/admin", name, dir))
			require.NoError(r.t, commands[dir].Start())
		}

		maps.DeleteFunc(commands, func(_ string, c *exec.Cmd) bool { return c.Wait() != nil })
		for dir := range commands {
			r.run(fmt.Sprintf("flotilla kv get order --client-dir %s/%s", dir, name), 0, "paid")
		}
		require.NotEmpty(r.t, commands)
	}
	r.run("flotilla events --kind access", 0, `the name "race-0" is given to certificate`)
}

func TestFolderOnTheWrongHost(t *testing.T) {
	r := rehearsal{t, t.TempDir()}
	r.run("flotilla init prod --hosts 198.51.100.1,198.51.100.2,198.51.100.3", 0, "new cluster")
	r.run("flotilla server --config prod/198.51.100.2/server.toml", 2, "is for the host 198.51.100.2")

	r.run("flotilla init prod --convert 198.51.100.2 --separate-roles", 0, "systemctl disable --now flotilla-server")
	for _, role := range []string{"scheduler", "store", "gateway"} {
		r.run(fmt.Sprintf("flotilla %s --config prod/198.51.100.2/%[1]s.toml", role), 2, "is for the host 198.51.100.2")
	}
}
