# Usage: kubernetes.sh BINARIES MANIFEST
# Applies the manifest to a control plane without a kubelet. `cargo xtask deploy` runs this in an empty directory.
set -eu
[ $$ = 1 ] || { echo "this script needs its own namespaces: run cargo xtask deploy" >&2; exit 2; }
export PATH="$1:$PATH:/usr/sbin:/sbin" KUBECONFIG="$PWD/kubeconfig" KUBECACHEDIR="$PWD/cache"
ip link set lo up

# Usage: await TEXT COMMAND...
# Repeats the command until a line of its output is this text.
await() {
    expected=$1
    shift
    for _ in $(seq 120); do
        "$@" >output 2>&1 || true
        if grep -Fx -- "$expected" output; then return; fi
        sleep 1
    done
    tail -n 10 ./*.log output >&2
    echo "expected '$expected' from: $*" >&2
    exit 1
}

openssl req -x509 -newkey rsa:2048 -nodes -keyout key.pem -out certificate.pem \
    -subj /CN=test/O=system:masters -addext subjectAltName=IP:127.0.0.1 2>openssl.log
kubectl config set-cluster test --server=https://127.0.0.1:6443 --certificate-authority=certificate.pem
kubectl config set-credentials test --client-certificate=certificate.pem --client-key=key.pem
kubectl config set-context test --cluster=test --user=test
kubectl config use-context test

etcd >etcd.log 2>&1 &
kube-apiserver --etcd-servers=http://127.0.0.1:2379 --bind-address=127.0.0.1 --advertise-address=127.0.0.1 \
    --endpoint-reconciler-type=none --service-cluster-ip-range=10.0.0.0/24 \
    --tls-cert-file=certificate.pem --tls-private-key-file=key.pem --client-ca-file=certificate.pem \
    --service-account-issuer=https://127.0.0.1:6443 --service-account-key-file=key.pem \
    --service-account-signing-key-file=key.pem >apiserver.log 2>&1 &
await ok kubectl get --raw /readyz
kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 --use-service-account-credentials \
    --controllers=statefulset,disruption,serviceaccount >controllers.log 2>&1 &
await serviceaccount/default kubectl get serviceaccount default -o name

kubectl label namespace default pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted
kubectl apply --validate=strict --warnings-as-errors -f "$2"

# The pods of the Service exist although none is ready, and their DNS names are the peers.
selector=$(kubectl get service jobs -o go-template='{{range $key, $value := .spec.selector}}{{$key}}={{$value}},{{end}}')
await "$(kubectl get configmap jobs -o jsonpath='{.data.RAFTBARE_PEERS}')," kubectl get pods -l "${selector%,}" \
    -o jsonpath='{range .items[*]}{.spec.hostname}.{.spec.subdomain}:{.spec.containers[0].ports[0].containerPort},{end}'

# The manifest declares its network trusted, so a policy must cover the same pods.
await "$selector" kubectl get networkpolicy jobs \
    -o go-template='{{range $key, $value := .spec.podSelector.matchLabels}}{{$key}}={{$value}},{{end}}'

# The guide's repair pod has the volume. It has no probe that would restart it, and no label that would put it in the Service.
kubectl debug jobs-0 --copy-to=repair --container=jobs --same-node --profile=restricted -- sleep infinity
await "sleep data-jobs-0" kubectl get pod repair \
    -o jsonpath='{.spec.containers[0].command[0]} {..claimName}{.spec.containers[0].livenessProbe}{.metadata.labels}'
kubectl delete pod repair

# Usage: report_ready POD...
# Reports pods as ready, as a kubelet would.
report_ready() {
    ready='{"type":"Ready","status":"True","lastTransitionTime":"2020-01-01T00:00:00Z"}'
    for pod in "$@"; do
        kubectl patch pod "$pod" --subresource=status -p '{"status":{"phase":"Running","conditions":['"$ready"']}}'
    done
}
pods() {
    kubectl get pods -o jsonpath='{range .items[*]}{.metadata.name}={.spec.containers[0].image} {end}'
}

# A rollout stops no ready pod while another is down, and continues when that pod is back.
report_ready jobs-1 jobs-2
kubectl set image statefulset/jobs jobs=jobs:2
is_denied() {
    kubectl get events --field-selector reason=FailedDelete -o jsonpath='{..message}' | grep -o "the rollout waits"
}
await "the rollout waits" is_denied
await "jobs-0=jobs:1.0.0 jobs-1=jobs:1.0.0 jobs-2=jobs:1.0.0 " pods
kubectl delete pod jobs-0
await "jobs-0=jobs:2 jobs-1=jobs:1.0.0 jobs-2=jobs:1.0.0 " pods
report_ready jobs-0
await "jobs-0=jobs:2 jobs-1=jobs:1.0.0 jobs-2=jobs:2 " pods
report_ready jobs-2
await "jobs-0=jobs:2 jobs-1=jobs:2 jobs-2=jobs:2 " pods

# The guide's repairs scale down while a pod is not ready, as jobs-1 is now.
kubectl scale statefulset jobs --replicas=0
await "No resources found in default namespace." kubectl get pods
kubectl scale statefulset jobs --replicas=3
await "jobs-0=jobs:2 jobs-1=jobs:2 jobs-2=jobs:2 " pods

# A drain may take only one of three ready pods.
report_ready jobs-0 jobs-1 jobs-2
await "3 healthy, 1 to spare" kubectl get pdb jobs \
    -o jsonpath='{.status.currentHealthy} healthy, {.status.disruptionsAllowed} to spare'
evict() {
    printf '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":"%s"}}' "$1" |
        kubectl create --raw "/api/v1/namespaces/default/pods/$1/eviction" -f -
}
evict jobs-0
evict jobs-1 2>&1 | grep "disruption budget" || { echo "the budget has not refused a second eviction" >&2; exit 1; }
