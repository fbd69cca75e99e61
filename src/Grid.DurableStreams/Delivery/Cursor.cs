using Grid.Client;
using Grid.DurableStreams.Storage;

namespace Grid.DurableStreams.Delivery;

/// <summary>A subscription's position in its stream's backlog. It exists only while events wait. The table's lock guards it.</summary>
internal sealed class Cursor(Subscription subscription, StreamBacklog backlog, EventPosition next)
{
    private TaskCompletionSource? _changed;
    private TaskCompletionSource? _reset;

    public Subscription Subscription => subscription;

    public StreamBacklog Backlog => backlog;

    /// <summary>All earlier events are done.</summary>
    public EventPosition Next { get; set; } = next;

    /// <summary>If not null, the events from <see cref="Next"/> through this entry have yet to be found in the log.</summary>
    public StreamEntryId? ScanThrough { get; set; }

    /// <summary>Whether the consumer has yet to learn that the events at <see cref="Next"/> were trimmed.</summary>
    public bool HasGap { get; set; }

    public StreamEntryId RewoundAt { get; set; }

    /// <summary>The number of undelivered events. It is an estimate until a scan completes.</summary>
    public long Lag { get; set; }

    public FailureHistory Failures { get; set; } = FailureHistory.None;

    /// <summary>The call that the consumer may be handling.</summary>
    public OpenCall? Call { get; set; }

    public bool IsRemoved { get; set; }

    /// <summary>Increases when the cursor is rewound or removed, which voids the work that its pump has taken.</summary>
    public int Generation { get; private set; }

    public Task Pump { get; set; } = Task.CompletedTask;

    public bool HasWork => !IsRemoved && (ScanThrough is not null || HasGap || Lag > 0);

    /// <summary>The position from which a new owner must continue.</summary>
    public EventPosition First => ScanThrough is null && !HasGap ? backlog.FirstFor(this) : Next;

    public Task WhenVoided(int generation) => generation != Generation
        ? Task.CompletedTask
        : (_changed ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public Task WhenReset() => IsRemoved || Failures.Attempts == 0
        ? Task.CompletedTask
        : (_reset ??= new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)).Task;

    public void ResetFailures()
    {
        Failures = FailureHistory.None;
        _reset?.SetResult();
        _reset = null;
    }

    public void VoidWork()
    {
        Generation++;
        _changed?.SetResult();
        _changed = null;
    }
}

/// <summary>An unanswered call: the range of its events, and <see cref="SiloWatch.Crashes"/> at its start.</summary>
internal readonly record struct OpenCall(EventPosition First, EventPosition End, int SiloCrashes);

/// <summary>A pump's next step, as of one moment: a scan if <see cref="ScanThrough"/> is set, and otherwise a delivery.</summary>
internal sealed class CursorWork(Cursor cursor, StreamEntryId readThrough)
{
    public int Generation { get; } = cursor.Generation;

    public EventPosition Next { get; } = cursor.First;

    public StreamEntryId? ScanThrough { get; } = cursor.ScanThrough;

    public bool HasGap { get; } = cursor.HasGap;

    /// <summary>The entries to deliver. The report of a gap has none.</summary>
    public List<QueuedEntry> Entries { get; } = cursor is { ScanThrough: null, HasGap: false } ? cursor.Backlog.NextFor(cursor) : [];

    public StreamEntryId RewoundAt { get; } = cursor.RewoundAt;

    public FailureHistory Failures { get; } = cursor.Failures;

    /// <summary>An earlier call that is still unanswered.</summary>
    public OpenCall? Call { get; } = cursor.Call;

    public long StreamBytes { get; } = cursor.Backlog.Bytes;

    public StreamEntryId ReadThrough => readThrough;

    /// <summary>The events to leave out, because they are dead letters.</summary>
    public EventPosition[] Skipped { get; init; } = [];

    /// <summary>Whether the events may have crashed a silo, so that the call must be stored before it is sent.</summary>
    public bool IsSuspect { get; init; }
}
