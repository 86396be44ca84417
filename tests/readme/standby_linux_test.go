package readme

import "testing"

const standbyPage = "docs/run/standby.md"

// TestProductionStandby rehearses a promotion, switches to the second site and back, and then loses the first site.
func TestProductionStandby(t *testing.T) {
	w := newWorkstation(t)
	w.run("install -d -o flotilla /mnt/west-backups")
	w.follow(w.sectionOf(standbyPage, "Rehearse a promotion").allSteps()...)
	w.await(`flotilla status --client-dir west/admin -o json | grep '"reached"' | grep -v '"loading"'`)
	w.follow(w.sectionOf(standbyPage, "Switch as planned").steps...)
	w.follow(w.sectionOf(standbyPage, "Switch back").steps...)
	w.awaitServices("10.0.0.1")

	// The follower gets a key that only root has copied, and the source begins to encrypt.
	w.run(`flotilla backup keygen backup.key >backup.pub
		flotilla init west --standby-key backup.key --backup-key $(cat backup.pub)
		scp -r west/10.0.0.6/standby.env west/10.0.0.6/standby root@10.0.0.6:/etc/flotilla/
		ssh root@10.0.0.6 systemctl restart flotilla-standby
		flotilla init prod --backup-key $(cat backup.pub)
		scp prod/10.0.0.1/backup.env root@10.0.0.1:/etc/flotilla/
		ssh root@10.0.0.1 systemctl restart flotilla-backup
		flotilla kv put order/4 encrypted --client-dir prod/shop
		export written=$(date +%s)
		flotilla standby reload --client-dir west/admin --yes`)
	w.await(`reached=$(ssh root@10.0.0.6 journalctl -o cat -u flotilla-standby | grep ^reached | tail -1 | cut -d ' ' -f 2)
		[ $(date -d "$reached" +%s) -gt $written ]`)
	w.run("ssh root@10.0.0.6 systemctl start flotilla-backup-check")

	w.run("for host in 10.0.0.1 10.0.0.2 10.0.0.3; do power-off $host; done")
	w.follow(w.sectionOf(standbyPage, "Promote the standby").steps...)
	w.await("flotilla kv get order/4 --client-dir prod/shop", "encrypted")
}
