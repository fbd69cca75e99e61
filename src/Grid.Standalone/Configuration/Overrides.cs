using Grid.Silo.Hosting;

namespace Grid.Server.Configuration;

/// <summary>
/// Parses settings on the command line: <c>--set Grid:ShardCount=16</c>, <c>--Grid:ShardCount=16</c> or <c>--Grid:ShardCount 16</c>.
/// </summary>
internal static class Overrides
{
    /// <summary>Parses the values of <c>--set</c> and the arguments that match no option.</summary>
    /// <returns>The keys and values. If a key is repeated, the last value wins.</returns>
    /// <exception cref="CommandException">An argument is not a valid override.</exception>
    public static Dictionary<string, string?> Parse(IEnumerable<string> sets, IReadOnlyList<string> unmatched)
    {
        Dictionary<string, string?> overrides = new(StringComparer.OrdinalIgnoreCase);
        foreach (string set in sets)
        {
            if (!TrySplit(set, out string key, out string value))
                throw new CommandException(ExitCode.Usage, $"--set {set}: expected SECTION:KEY=VALUE, for example --set Grid:ShardCount=16.");
            overrides[key] = value;
        }

        for (int i = 0; i < unmatched.Count; i++)
        {
            string argument = unmatched[i];
            if (!argument.StartsWith("--", StringComparison.Ordinal) || !argument.Contains(':'))
                throw new CommandException(ExitCode.Usage,
                    $"'{argument}' is not an option of serve or a configuration key such as --Grid:ShardCount=16. See grid serve --help.");
            if (TrySplit(argument[2..], out string key, out string value))
                overrides[key] = value;
            else if (!argument.Contains('=') && i + 1 < unmatched.Count && !unmatched[i + 1].StartsWith("--", StringComparison.Ordinal))
                overrides[argument[2..]] = unmatched[++i];
            else
                throw new CommandException(ExitCode.Usage, $"'{argument}' has no value. Use {argument}=VALUE.");
        }

        return overrides;
    }

    /// <summary>Returns an override for the cluster ID, or no overrides if <paramref name="id"/> is null.</summary>
    public static Dictionary<string, string?> ForCluster(string? id) => id is null ? [] : new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase) { [$"{SiloSection.Section}:{nameof(SiloSettings.ClusterId)}"] = id };

    private static bool TrySplit(string text, out string key, out string value)
    {
        int equals = text.IndexOf('=');
        key = equals < 0 ? text : text[..equals];
        value = equals < 0 ? "" : text[(equals + 1)..];
        return equals > 0 && key.Contains(':') && !key.StartsWith(':') && !key.EndsWith(':');
    }
}
