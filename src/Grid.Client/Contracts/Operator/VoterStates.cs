namespace Grid.Client.Contracts.Operator;

/// <summary>The values of <see cref="RecordKeeper.State"/>, and their meaning.</summary>
internal static class VoterStates
{
    public const string Votes = nameof(Votes);
    public const string Behind = nameof(Behind);
    public const string Away = nameof(Away);
    public const string Forgot = nameof(Forgot);
    public const string Failing = nameof(Failing);

    /// <summary>Returns whether a voter can vote. One that is behind can, because it is updated on demand.</summary>
    public static bool CanVote(RecordKeeper keeper) => keeper.State is Votes or Behind;

    /// <summary>Counts the voters that can vote.</summary>
    public static int CountVoting(RecordsStatus records) => records.Keepers.Count(CanVote);

    /// <summary>Returns the display text for a voter's state.</summary>
    public static string Word(RecordKeeper keeper) => keeper.State switch
    {
        Votes => "votes",
        Behind => "behind",
        Forgot => "restarted without its state",
        Failing => $"cannot write to disk: {keeper.Problem}",
        _ => "away",
    };
}
