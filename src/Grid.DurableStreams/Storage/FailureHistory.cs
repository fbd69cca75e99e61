namespace Grid.DurableStreams.Storage;

/// <summary>The failures of the event that blocks a subscription. They belong to its position, so a rewind does not reset them.</summary>
internal sealed record FailureHistory
{
    /// <summary>The error of an abandoned subscription. Silos of all versions send and store this text, so it must not change.</summary>
    public const string NoObserver =
        "The consumer has no observer for its subscription. Resume it in OnActivateAsync, or implement IStreamSubscriptionObserver.";

    /// <summary>A crash ends many calls. After this many, each event is sent alone, and only further crashes are blamed on it.</summary>
    private const int SharedCrashes = 2;
    private const int MaxOwnCrashes = 2;
    private const int MaxErrorLength = 400;

    public static FailureHistory None { get; } = new();

    public EventPosition Position { get; private init; }

    /// <summary>The number of times that the consumer has failed to handle the event.</summary>
    public int Attempts { get; private init; }

    /// <summary>The number of calls with the event that were unanswered when a silo crashed.</summary>
    public int Crashes { get; private init; }

    /// <summary>The end of the events of those calls, any of which can be the cause.</summary>
    public EventPosition SuspectUntil { get; private init; }

    /// <summary>Whether an operator has asked to make the event a dead letter.</summary>
    public bool IsSkipRequested { get; private init; }

    /// <summary>The reason why the last call failed or was deferred, or an empty string.</summary>
    public string Error { get; private init; } = "";

    public bool MustRunAlone => Crashes >= SharedCrashes;

    public static FailureHistory Read(BinaryReader reader) => !reader.ReadBoolean() ? None : new()
    {
        Position = reader.ReadPosition(),
        Attempts = reader.Read7BitEncodedInt(),
        Crashes = reader.Read7BitEncodedInt(),
        SuspectUntil = reader.ReadPosition(),
        IsSkipRequested = reader.ReadBoolean(),
        Error = reader.ReadString(),
    };

    public bool HasCrashedTooOften(int maxAttempts) => Crashes >= MaxCrashes(maxAttempts);

    /// <summary>Returns whether one more crash would make the event a dead letter.</summary>
    public bool IsLastAttempt(int maxAttempts) => Crashes + 1 >= MaxCrashes(maxAttempts);

    public FailureHistory WithError(string error) => this with { Error = error.Length > MaxErrorLength ? error[..MaxErrorLength] : error };

    public FailureHistory AfterFailure(EventPosition position, string error)
    {
        FailureHistory history = At(position).WithError(error);
        return history with { Attempts = history.Attempts + 1 };
    }

    public FailureHistory AfterCrash(EventPosition first, EventPosition end)
    {
        FailureHistory history = At(first);
        return history with { Crashes = history.Crashes + 1, SuspectUntil = end > SuspectUntil ? end : SuspectUntil };
    }

    public FailureHistory AfterSkipRequest(EventPosition position) => At(position) with { IsSkipRequested = true };

    /// <summary>Returns the history that remains when the events before a position are done.</summary>
    public FailureHistory AfterProgress(EventPosition next)
    {
        if (next <= Position)
            return this;
        return next < SuspectUntil ? At(next).WithError("") : None;
    }

    public void Write(BinaryWriter writer)
    {
        writer.Write(this != None);
        if (this == None)
            return;
        writer.WritePosition(Position);
        writer.Write7BitEncodedInt(Attempts);
        writer.Write7BitEncodedInt(Crashes);
        writer.WritePosition(SuspectUntil);
        writer.Write(IsSkipRequested);
        writer.Write(Error);
    }

    private static int MaxCrashes(int maxAttempts) => SharedCrashes + Math.Clamp(maxAttempts - 1, 1, MaxOwnCrashes);

    private FailureHistory At(EventPosition position) => position == Position
        ? this
        : this with { Position = position, Attempts = 0, Crashes = Math.Min(Crashes, SharedCrashes), IsSkipRequested = false };
}
