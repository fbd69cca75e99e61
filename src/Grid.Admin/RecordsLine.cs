using Grid.Client.Contracts.Operator;

namespace Grid.Admin;

/// <summary>A one-sentence summary of the metadata voters.</summary>
/// <param name="Text">The sentence.</param>
/// <param name="Severity">The health: good, warn (a voter is unavailable) or bad (there is no quorum).</param>
internal sealed record RecordsLine(string Text, string Severity)
{
    public const string Good = "good";
    public const string Warn = "warn";
    public const string Bad = "bad";

    /// <summary>A second name of <see cref="Severity"/>, which the JSON of version 0.8.0 has.</summary>
    public string Mood => Severity;

    /// <summary>Returns the summary, or null if the cluster does not use embedded clustering.</summary>
    public static RecordsLine? Of(ClusterStatus status)
    {
        if (status.Records is not { Keepers: [_, ..] voters } records)
            return null;
        Dictionary<string, string> names = status.Silos.GroupBy(static silo => SiloAddressText.Endpoint(silo.Address)).ToDictionary(static silos => silos.Key, static silos => silos.First().Name);
        string[] reported = [.. voters.Select(voter => NameOf(voter) + (voter.State == VoterStates.Votes ? "" : $" ({VoterStates.Word(voter)})"))];
        int voting = VoterStates.CountVoting(records);
        string decide = voters.Count == 1 ? "only" : voting < records.Majority ? $"quorum of {records.Majority} lost" : $"quorum {records.Majority}";
        return new RecordsLine(
            $"Metadata: stored on {Join(reported)}{(voters.Count == 1 ? " " : ", ")}{decide}; {Memory(voters, NameOf)}.",
            voting < records.Majority ? Bad : voters.Any(static voter => voter.State != VoterStates.Votes) ? Warn : Good);

        string NameOf(RecordKeeper voter) => names.GetValueOrDefault(voter.Address, voter.Address);
    }

    private static string Memory(IReadOnlyList<RecordKeeper> voters, Func<RecordKeeper, string> nameOf)
    {
        RecordKeeper[] there = [.. voters.Where(static voter => voter.State != VoterStates.Away)];
        RecordKeeper[] durable = [.. there.Where(static voter => voter.Durable)];
        return durable.Length == 0 ? "in memory" : durable.Length == there.Length ? "on disk" : $"on disk at {Join([.. durable.Select(nameOf)])} only";
    }

    private static string Join(string[] names) => names.Length == 1 ? names[0] : $"{string.Join(", ", names[..^1])} and {names[^1]}";
}
