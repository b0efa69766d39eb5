/* See backup_world.h. */
#include "tests/unit/backup_world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "peer/executor/backup/etcd/backup.h"
#include "peer/executor/cluster/archive/parts.h"
#include "protocol/base/mem.h"

static const char script[] =
    "#!/bin/sh\n"
    "here=${0%/*}\n"
    "echo \"${0##*/} $*\" >> \"$here/calls\"\n"
    "version=$(cat \"$here/version\" 2>/dev/null || echo v1.20.2)\n"
    /* The manifest, and the program that the kubelet runs by it at once. */
    "run() {\n"
    "    name=$1; shift; [ ! -f \"$here/stuck-$name\" ] || return 0\n"
    "    { echo 'spec:'; echo '  containers:'; echo '  - command:'; printf '    - \"%s\"\\n' \"$name\" "
    "\"$@\"; } "
    "> \"$here/etc/kubernetes/manifests/$name.yaml\"\n"
    "    [ ! -f \"$here/ended-$name\" ] || return 0\n"
    "    mkdir -p \"$here/proc/1$name\"; printf '%s\\0' \"$name\" \"$@\" > \"$here/proc/1$name/cmdline\"\n"
    "}\n"
    /* As kubeadm has it from 1.23 on; the folder is in the document then. */
    "etcd() {\n"
    "    patches=; for word; do [ \"$last\" != --config ] || config=$word; last=$word; done\n"
    "    case \"$version $*\" in\n"
    "    v1.20.*patches*) patches=${last#*=} ;;\n"
    "    *patches*) echo \"can not mix '--config' with arguments [patches]\" >&2; exit 3 ;;\n"
    "    *) patches=$(sed -n 's/^  directory: \\(.*\\)$/\\1/p' \"$config\") ;;\n"
    "    esac\n"
    "    [ -z \"$patches\" ] || cp \"$patches/etcd~member+json.json\" \"$here/patch\" || exit 1\n"
    "    [ -z \"$patches\" ] || ! grep -q force-new-cluster \"$here/patch\" || { sed -i 1q "
    "\"$here/members\"; rm -f \"$here/no-quorum\"; }\n"
    "    mkdir -p \"$here/var/lib/etcd/member/snap\"; run etcd ${patches:+patched}\n"
    "}\n"
    "case \"${0##*/} $*\" in\n"
    "*'kubeadm version'*) echo \"{\\\"clientVersion\\\": {\\\"gitVersion\\\": \\\"$version\\\"}}\" ;;\n"
    "*'config images'*) echo k8s.gcr.io/etcd:3.4.13-0 ;;\n"
    "*'images check'*)\n"
    "    echo 'REF TYPE DIGEST STATUS SIZE UNPACKED'\n"
    "    for image in k8s.gcr.io/etcd:3.4.13-0 ghcr.io/flannel-io/flannel:v0.28.9 "
    "ghcr.io/flannel-io/flannel-cni-plugin:v1.9.1-flannel3; do\n"
    "        echo \"$image application/vnd.docker.distribution.manifest.v2+json "
    "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef "
    "complete (2/2) 1.0 MiB/1.0 MiB true\"\n"
    "    done ;;\n"
    "*etcdutl*) [ ! -f \"$here/full\" ] || { echo 'Error: no space left on device' >&2; exit 1; }; echo "
    "'executable file not found' >&2; exit 1 ;;\n"
    "*bump-revision*) echo 'unknown flag' >&2; exit 1 ;;\n"
    "*'snapshot save'*) for file; do :; done; cp \"$here/db\" \"$file\" ;;\n"
    "*'snapshot status'*) [ ! -f \"$here/bad-pages\" ] && echo '{\"revision\": 7}' ;;\n"
    "*'snapshot restore'*) [ ! -f \"$here/full\" ] || { echo 'Error: unknown flag: --name' >&2; exit 1; }; "
    "mkdir -p \"$here/var/lib/etcd/kpeer-restore/member/snap\" ;;\n"
    "*'member list'*) [ ! -f \"$here/no-quorum\" ] && cat \"$here/members\" ;;\n"
    "*'get --keys-only'*) for key; do :; done; [ ! -f \"$here$key\" ] || echo \"$key\" ;;\n"
    "*'member add'*) echo 'aaaa, unstarted, , https://192.168.56.12:2380, , true' >> \"$here/members\" ;;\n"
    "*'member remove'*) [ ! -f \"$here/sticky\" ] || exit 0; for id; do :; done; sed -i \"/^$id,/d\" "
    "\"$here/members\"; [ ! -f \"$here/faster\" ] || {\n"
    "        echo 'Error: etcdserver: member not found' >&2; exit 1; } ;;\n"
    "*'phase certs'*) [ ! -f \"$here/refused\" ] ;;\n"
    "*'phase kubeconfig'*)\n"
    "    [ ! -d \"$here/etc/kubernetes/$4.conf\" ] || [ \"$7\" = --kubeconfig-dir ] || {\n"
    "        echo \"read $4.conf: is a directory\" >&2; exit 1; }\n"
    "    [ \"$7\" != --kubeconfig-dir ] || echo \"$4\" > \"$8/$4.conf\" ;;\n"
    "*'phase control-plane all'*) run kube-apiserver; run kube-controller-manager; run kube-scheduler ;;\n"
    "*'phase control-plane'*) [ ! -f \"$here/broken\" ] && run \"kube-$4\" ;;\n"
    "*'etcd local'*) echo beside it: $(ls \"$here/etc/kubernetes/manifests\") >> \"$here/calls\"; etcd "
    "\"$@\" ;;\n"
    "iptables-restore*) { echo '-A OUTPUT -j KPEER-API'; tee -a \"$here/calls\"; } > \"$here/kernel\"\n"
    "    [ ! -f \"$here/late\" ] || mv \"$here/late\" \"$here/kernel\" ;;\n" /* by a kubelet that just starts
                                                                              */
    "iptables-save*) [ ! -f \"$here/kernel\" ] || cat \"$here/kernel\" ;;\n"
    /* Then it runs whatever has a manifest, and so there is an API server. */
    "*'restart kubelet'*) rm -f \"$here\"/ended-* \"$here/no-node\"\n"
    "    for file in \"$here\"/etc/kubernetes/manifests/*.yaml; do\n"
    "        name=${file##*/}; name=${name%.yaml}; mkdir -p \"$here/proc/1$name\"\n"
    "        sed -n 's/^    - \"\\(.*\\)\"$/\\1/p' \"$file\" | tr '\\n' '\\0' > "
    "\"$here/proc/1$name/cmdline\"\n"
    "    done ;;\n"
    "esac\n";

static const char api[] =
    "[ -z \"$4\" ] || echo \"own API server as $4\" >> calls\n"
    "named() { printf '{\"metadata\": {\"name\": \"%s\"}}' \"$1\"; }\n"
    "case \"$1 $2\" in\n"
    "*readyz) [ ! -f dead ] && [ ! -f ended-etcd ] ;;\n"
    "GET*/nodes/*) [ ! -f no-node ] || exit 4\n"
    "    echo '{\"metadata\": {\"resourceVersion\": \"7\"}, \"spec\": {\"taints\": [{\"key\": \"mine\"},\n"
    "        {\"key\": \"node-role.kubernetes.io/master\"},\n"
    "        {\"key\": \"node-role.kubernetes.io/control-plane\"}]}}' ;;\n"
    "GET*/nodes?label*) echo \"{\\\"items\\\": [$(named node2), $(named node4)$(cat more-nodes "
    "2>/dev/null)]}\" ;;\n"
    "GET*/kube-flannel/pods*|GET*/kube-system/daemonsets?limit*)\n"
    "    echo \"{\\\"items\\\": [$(named one)]}\" ;;\n"
    "GET*limit=*) echo '{\"items\": []}' ;;\n"
    "GET*/namespaces/kube-system) [ -f kube-system ] || exit 4; cat kube-system ;;\n"
    "GET*/kpeer-probe) exit 4 ;;\n"
    "GET*/kubeadm-config) [ ! -f no-etcd ] || exit 1\n"
    "    printf %s '{\"data\": {\"ClusterConfiguration\": \"' \\\n"
    "    'apiVersion: kubeadm.k8s.io/v1beta2\\nkubernetesVersion: v1.20.2\\nnetworking:\\n' \\\n"
    "    '  podSubnet: 10.244.0.0/16\\n  serviceSubnet: 10.96.0.0/12\\n' \\\n"
    "    'controlPlaneEndpoint: 10.0.0.1:6443\\n\"}}' ;;\n"
    "esac\n";

struct executor_config cfg;
struct exec_ctx ctx;
struct step step;
struct step_result result;
struct err err;
struct ca ca;
const uint8_t key[SHARES_KEY_BYTES] = {1}, group[GROUP_ID_BYTES] = {1};
struct identity *member;
struct identity *founder;
static uint8_t *record;

void put(const char *path, const void *bytes, size_t n, mode_t mode)
{
    FILE *f = fopen(in_root(path), "w");
    assert_non_null(f);
    assert_int_equal(fwrite(bytes, 1, n, f), n);
    assert_int_equal(fclose(f), 0);
    assert_int_equal(chmod(in_root(path), mode), 0);
}

size_t get(const char *path, char *out, size_t room)
{
    FILE *f = fopen(in_root(path), "r");
    size_t n = f ? fread(out, 1, room - 1, f) : 0;
    out[n] = '\0';
    if (f)
        fclose(f);
    return n;
}

/* A record that its one elector has signed. */
void make_record(const char *hash)
{
    struct committed *c = calloc(1, sizeof *c);
    uint8_t set[SET_ID_BYTES], text[ACCEPT_TEXT_BYTES];
    assert_non_null(c);
    struct identity *me = founder;
    memcpy(c->group_id, group, sizeof group);
    c->term = 1;
    c->record = (struct record){.cluster_id = CLUSTER,
                                .endpoint = "192.168.56.11:6443",
                                .kubernetes_version = "v1.20.2",
                                .pod_cidr = "10.244.0.0/16",
                                .service_cidr = "10.96.0.0/12",
                                .founder = me->id,
                                .founder_name = "node1",
                                .term = 1};
    memcpy(c->record.ca_hash, hash, sizeof c->record.ca_hash);
    c->set = (struct electorate){.number = 1, .count = 1, .member = {me->id}};
    electorate_id(&c->set, set);
    record_accept_text(c->group_id, set, 1, &c->record, text);
    c->signature_count = 1;
    memcpy(c->signature[0].sign_pk, me->sign_pk, sizeof me->sign_pk);
    identity_sign(me, ACCEPT_DOMAIN, text, sizeof text, c->signature[0].sig);
    free(record);
    assert_int_equal(committed_encode(c, &record, &step.record_bytes, &err), 0);
    step.record = record;
    free(c);
}

int setup_all(void **state)
{
    (void)state;
    return sodium_init() < 0 || identity_new(&member, (const uint8_t[IDENTITY_SEED_BYTES]){5}, &err) ||
           identity_new(&founder, (const uint8_t[IDENTITY_SEED_BYTES]){7}, &err) ||
           ca_make(time(NULL), &ca, &err);
}

int teardown_all(void **state)
{
    (void)state;
    identity_free(member);
    identity_free(founder);
    ca_fini(&ca);
    free(record);
    return 0;
}

static void make_folders(void)
{
    static const char *const folders[] = {"/etc",
                                          "/etc/kubernetes",
                                          "/etc/kubernetes/pki",
                                          "/etc/kubernetes/pki/etcd",
                                          "/etc/kubernetes/manifests",
                                          "/run",
                                          "/var",
                                          "/var/lib",
                                          "/state"};
    for (size_t i = 0; i < COUNT_OF(folders); i++)
        assert_int_equal(mkdir(in_root(folders[i]), 0755), 0);
}

void make_plane(void)
{
    char path[100];
    for (size_t i = 0; parts_pki[i]; i++) {
        snprintf(path, sizeof path, "/etc/kubernetes/pki/%s", parts_pki[i]);
        put(path, parts_pki[i], strlen(parts_pki[i]), 0600);
    }
    put("/etc/kubernetes/pki/ca.crt", ca.cert, ca.cert_bytes, 0644);
    put("/etc/kubernetes/pki/ca.key", ca.key, ca.key_bytes, 0600);
    put("/etc/kubernetes/admin.conf", "x", 1, 0600);
}

struct shares_list holders(void)
{
    struct shares_list list = {.count = 1, .needed = 1, .holder = {{.id = member->id}}};
    memcpy(list.holder[0].box_pk, member->box_pk, BOX_PK_BYTES);
    return list;
}

void take(void)
{
    struct shares_list list = holders();
    uint8_t *blob = NULL, share[1][SHARES_SHARE_BYTES];
    assert_int_equal(shares_encode(&list, &blob, &step.blob_bytes, &err), 0);
    step.blob = blob;
    make_plane();
    assert_int_equal(backup_step_take(&ctx, &step, &result, &err), 0);
    free(blob);
    step.blob = NULL;
    memset(step.backup_key, 0, sizeof step.backup_key);
    strcpy(step.cluster_id, CLUSTER);
    assert_int_equal(backup_step_look(&ctx, &step, &result, &err), 0);
    assert_int_equal(shares_decode(result.blob, result.blob_bytes, &list, &err), 0);
    assert_int_equal(shares_open(member, list.holder[0].box, share[0]), 0);
    assert_int_equal(shares_join(&list, (const uint8_t(*)[SHARES_SHARE_BYTES])share, step.backup_key), 0);
    struct step_backup made = result.backup;
    step_result_fini(&result);
    result.backup = made;
}

int setup(void **state)
{
    static const char *const tools[] = {"kubeadm",   "kubectl",          "ctr",
                                        "systemctl", "iptables-restore", "iptables-save"};
    static const enum executor_tool which[] = {TOOL_KUBEADM,   TOOL_KUBECTL,          TOOL_CTR,
                                               TOOL_SYSTEMCTL, TOOL_IPTABLES_RESTORE, TOOL_IPTABLES_SAVE};
    uint8_t db[DB_BYTES] = "\x09"
                           "first-uid";
    char hash[STEP_HASH_BYTES], path[32];
    (void)state;
    open_root();
    make_folders();
    put_program("api", api);
    crypto_hash_sha256(db + 4096, db, 4096);
    put("/db", db, sizeof db, 0600);
    memset(&cfg, 0, sizeof cfg);
    snprintf(cfg.root, sizeof cfg.root, "%s", root);
    snprintf(cfg.state_dir, sizeof cfg.state_dir, "%s/state", root);
    snprintf(cfg.flannel_version, sizeof cfg.flannel_version, "v0.28.9");
    cfg.backup_keep = 2;
    for (int tool = 0; tool < TOOL_COUNT; tool++)
        snprintf(cfg.tools[tool], sizeof cfg.tools[0], "/nonexistent/tool");
    for (size_t i = 0; i < COUNT_OF(tools); i++) {
        snprintf(path, sizeof path, "/%s", tools[i]);
        put(path, script, strlen(script), 0755);
        snprintf(cfg.tools[which[i]], sizeof cfg.tools[0], "%s%s", root, path);
    }
    ctx = (struct exec_ctx){.cfg = &cfg, .deadline_ms = clock_ms() + 300000, .step_id = 1};
    memset(&step, 0, sizeof step);
    memset(&result, 0, sizeof result);
    memset(&err, 0, sizeof err);
    memcpy(step.backup_key, key, sizeof key);
    assert_int_equal(ca_hash(ca.cert, ca.cert_bytes, hash, &err), 0);
    make_record(hash);
    return journal_open(in_root("/state/executor"), &ctx.journal, &err);
}

int teardown(void **state)
{
    (void)state;
    journal_close(ctx.journal);
    step_result_fini(&result);
    return remove_tree(root);
}
