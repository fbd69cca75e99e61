# The first process in the namespaces of tests/run-kubernetes. Sets up the network, and runs its arguments as a command.
set -euo pipefail
[ $$ = 1 ] || { echo "Run tests/run-kubernetes instead." >&2 && exit 2; }
work=$GRID_KUBERNETES_WORK

# The addresses must match those in Agent/PodNetwork.cs. There is no route out of this network. The bridge has a fixed hardware address,
# because it would otherwise change as pods come and go.
ip -batch - <<'END'
link set lo up
link add pods address 02:00:00:00:00:01 type bridge
address add 10.244.0.1/16 dev pods
link set pods up
route add local 10.96.0.0/24 dev lo
END
printf 'nameserver 10.244.0.1\nsearch svc.cluster.local\noptions ndots:5\n' >"$work/resolv.conf"
mount --bind "$work/resolv.conf" /etc/resolv.conf

# Keep kubectl and Helm away from the user's clusters, settings and proxies.
unset "${!HELM_@}" "${!KUBE@}" {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY
export KUBECONFIG=$work/kubeconfig HOME=$work/home TMPDIR=$work
export XDG_CONFIG_HOME=$HOME/config XDG_CACHE_HOME=$HOME/cache XDG_DATA_HOME=$HOME/data
mkdir "$HOME"

"$@" 2>&1 | tee "$GRID_KUBERNETES_LOGS/tests.log"
