namespace Grid.Server;

/// <summary>The words that a list of arguments accepts only after <c>--</c>. Newer options are not among them.</summary>
/// <remarks>Never add a word, because a script can already pass it as a key.</remarks>
internal static class ReservedWords
{
    private const string Text = """
        --accept-shrink --account --accounts --add --after --all --allow-incomplete --allow-warnings --at --audit --backup --backup-port
        --base-only --before --by --bytes-max --ca --cache --cancel --certificate --changed --chaos-consumers --check --cluster --compose
        --compression --concurrency --config --continuous --count --data --database --days --decimal --descending --details --directory
        --disk --dry-run --duplicates --durability --embedded --encoding --entries --entries-max --entries-only --eviction --exact
        --explain --faults --field-expiry --first --flood --follow --force --foreground --format --gateway --gateway-port
        --harness-database --header-line --help --hex --host --http-port --id --idle --if-absent --if-present --if-version --join --json
        --keep --keep-old --keep-ttl --key --key-bytes --key-hex --keys --keys-only --keyspace --limit --link --list --list-skipped --logs
        --look --lost --many --map --megabytes --messages --metrics --missing --mix --most --name --new-listpacks --no-orleans
        --no-postgres --no-preload --no-redis --no-wait --null --of --offline --older-than --once --online --operations --option
        --order-by --orders --output --outstanding --overlap --overwrite --password --peers --per-shard --plan --port --prefix --program
        --provider --rate --rates --raw --read-mode --remove --remove-old --rename --renew --replace --replica-within --replicas
        --resp-port --resp-single-shard --retain --reverse --reverse-ca --reverse-cert --reverse-credentials --reverse-key
        --reverse-password-file --reverse-user --revive --rounds --row --rows --runs --scale --seconds --secure --seed
        --separate-application --separator --set --settle --shard --shards --short --silo --silo-port --silos --since --single-shard
        --size --sizes --skip-unsupported --soak --source-ca --source-cert --source-credentials --source-key --source-password-file
        --source-user --standbys --stream --systemd --threads --timeout --tls --to --try-users --ttl --type --types --unique --unset
        --users --value-bytes --verbose --version --wait --warm-up --watch --what --within --writes --yes --zone --zones
        """;

    public static IReadOnlyList<string> All { get; } = Text.Split((char[])[' ', '\r', '\n'], StringSplitOptions.RemoveEmptyEntries);
}
