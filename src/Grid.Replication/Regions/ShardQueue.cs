using Grid.Formats.Transactions;

namespace Grid.Replication.Regions;

/// <summary>The received steps of one source shard, and the follower's position in them.</summary>
internal sealed class ShardQueue
{
    private readonly Queue<Waiting> _steps = new();
    private readonly Dictionary<TransactionId, PreparedChanges> _open = [];
    private readonly long _mark;
    private ulong _received;
    private long _receivedBytes;
    private long _remainingBytes;

    public ShardQueue(SourcePosition position)
    {
        (_mark, _received, Version, CompleteAtMs) = (position.Mark, position.Version, position.Version, position.CompleteAtMs);
        foreach (OpenPrepare prepare in position.Open)
            _open.Add(prepare.Id, new PreparedChanges(prepare.Version) { IsApplied = prepare.IsApplied });
    }

    /// <summary>The version of the last mutation that was taken.</summary>
    public ulong Version { get; private set; }

    /// <inheritdoc cref="SourcePosition.CompleteAtMs"/>
    public long CompleteAtMs { get; private set; }

    /// <summary>The size of the steps that were taken. The source sends only a limited amount beyond it.</summary>
    public long TakenBytes { get; private set; }

    /// <summary>The size of the steps that wait here, and of the source's log after them.</summary>
    public long LagBytes => _receivedBytes - TakenBytes + _remainingBytes;

    public SourcePosition Position =>
        new(_mark, Version, CompleteAtMs, [.. _open.Select(static open => new OpenPrepare(open.Key, open.Value.Version, open.Value.IsApplied))]);

    /// <exception cref="InvalidOperationException">The run does not follow the previous one.</exception>
    public void Add(in ChangeRun run)
    {
        if (run.After != _received)
            throw new InvalidOperationException($"Shard {run.Shard} received the changes after version {run.After}, and expected {_received}.");
        for (ReadOnlyMemory<byte> rest = run.Steps; !rest.IsEmpty;)
        {
            ChangeStep step = ChangeStep.Read(ref rest);
            if (step.Version > run.After)
                _steps.Enqueue(new Waiting(step, 0, 0));
            else
                _open[step.Id].Changes = step.Body;
        }

        // An empty step moves the position over the mutations that have no step. An idle shard must not pile them up.
        (_received, _receivedBytes, _remainingBytes) = (run.Last, _receivedBytes + run.Steps.Length, run.RemainingBytes);
        if (!run.Steps.IsEmpty || _steps.Count == 0)
            _steps.Enqueue(new Waiting(new ChangeStep(ChangeStepKind.Changes, run.Last, default), run.CompleteAtMs, run.Steps.Length));
    }

    public bool TryPeek(out ChangeStep step)
    {
        bool hasStep = _steps.TryPeek(out Waiting next);
        step = next.Step;
        return hasStep;
    }

    /// <summary>Returns whether all steps up to a mutation have been taken. The mutation itself may have no step.</summary>
    /// <remarks>Only a step of ordinary changes covers several mutations, and it never waits for another shard.</remarks>
    public bool HasPassed(ulong version) =>
        Version >= version || (TryPeek(out ChangeStep next) && next.Kind != ChangeStepKind.Changes && next.Version > version);

    /// <summary>Moves the position over the next step.</summary>
    public void Advance()
    {
        (ChangeStep step, long completeAtMs, int bytes) = _steps.Dequeue();
        (Version, CompleteAtMs, TakenBytes) = (step.Version, Math.Max(CompleteAtMs, completeAtMs), TakenBytes + bytes);
        if (step.Kind == ChangeStepKind.Prepare)
            _open[step.Id] = new PreparedChanges(step.Version) { Changes = step.Body.ToArray() };
        else if (step.Kind == ChangeStepKind.Resolution)
            _open.Remove(step.Id);
    }

    public PreparedChanges? Find(TransactionId id) => _open.GetValueOrDefault(id);

    private readonly record struct Waiting(ChangeStep Step, long CompleteAtMs, int RunBytes);
}

/// <summary>The changes of an <see cref="OpenPrepare"/>.</summary>
internal sealed class PreparedChanges(ulong version)
{
    public ulong Version => version;

    /// <summary>The changes. After a restart, they are empty until the source has sent them again.</summary>
    public ReadOnlyMemory<byte> Changes { get; set; }

    /// <inheritdoc cref="OpenPrepare.IsApplied"/>
    public bool IsApplied { get; set; }
}
