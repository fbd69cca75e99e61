using Grid.Client.Contracts.Operator;
using Grid.Formats.Operations;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Doctor;

/// <summary>Checks for a keyspace whose entries are moving, and for transactions that a prefix rule would keep in one shard.</summary>
internal static class RoutingChecks
{
    private const int MinTransactions = 1000;
    private const int MaxHints = 3;

    public static void Check(ConversionStatus? conversion, Findings findings)
    {
        if (conversion is not { IsActive: true })
            return;
        findings.Warn("routing.moving",
            $"Keyspace '{conversion.Keyspace}' is unavailable while its entries move to other shards. {conversion.Obstacle}".TrimEnd(),
            $"Wait with 'grid keyspace route {conversion.Keyspace}', or add --cancel to move them back. Either needs all shards.");
    }

    public static void Check(TransactionReport report, Findings findings)
    {
        SharedPrefix[] prefixes = report.SharedPrefixes ?? [];
        foreach (SharedPrefix shared in prefixes.Where(static one => one.Transactions >= MinTransactions).Take(MaxHints))
        {
            string keyspace = shared.Prefix.Keyspace;
            string count = $"At least {Amounts.Count(shared.Transactions)} transactions across shards in the last ten minutes";
            if (shared.Prefix is { Text: null, Base64: null })
            {
                findings.Note("routing.prefix",
                    $"{count} used only keys with a common prefix in keyspace '{keyspace}'.",
                    "Run 'grid doctor' as a user who may read the keyspace to see the prefix rule that would make them faster.");
            }
            else if (RuleFor(shared.Prefix.Text) is { } rule)
            {
                findings.Note("routing.prefix",
                    $"{count} used only keys that start with {shared.Prefix.Text}NAME: for one NAME in keyspace '{keyspace}'.",
                    "If the keys and the load of each NAME fit in one shard, keep them together: " +
                    $"grid keyspace route {keyspace} --add '{rule}'");
            }
        }
    }

    /// <summary>Returns null if the prefix cannot be part of a rule, or of a quoted argument.</summary>
    private static string? RuleFor(string? prefix) =>
        prefix is null || prefix.Contains('\'') || PrefixRules.FindProblem([$"{prefix}{{}}:"]) is not null ? null : $"{prefix}{{}}:";
}
