using Grid.Client;
using Grid.Formats.Operations;
using Grid.Histories;

namespace Grid.Tests.Simulation;

/// <summary>
/// Records the calls and results that the clients of one shard observed. The history must be linearizable for each key, independently of
/// the state machines and the other oracles.
/// </summary>
internal sealed class ClientHistory(World world, int shard)
{
    private static readonly LinearizabilityOptions Bounds = new() { StepsMax = 200_000, ConfigurationsMax = 5000, FrontierMax = 500 };

    private readonly List<HistoryOperation> _operations = [];
    private readonly HashSet<string> _popped = [];
    private string? _poppedTwice;

    /// <summary>Records a call that has ended.</summary>
    public void Add(SimCall call)
    {
        if (call is { Keyspace: SimCommands.Queues, Found: { } element, MayBeLost: false } && !_popped.Add(element))
            _poppedTwice ??= NameOf(element);

        // A read without a lease may be stale, and clients cannot distinguish an evicted entry from a lost one.
        if (ActionOf(call.Kind) is not { } action || call.Options.ReadMode == ReadMode.Primary || world.Plan.Primary.Keyspaces.ContainsKey(call.Keyspace))
            return;
        if (call.Keyspace.StartsWith(OwnKeysWorkload.Prefix, StringComparison.Ordinal))
            return;
        _operations.Add(new HistoryOperation
        {
            Client = call.Client,
            CallUs = call.StartedAtUs,
            ReturnUs = call.Outcome == HistoryOutcome.Unknown ? null : world.NowUs,
            Keyspace = call.Keyspace,
            Key = call.Key,
            Action = action,
            Value = NameOf(call.Value)!,
            Condition = (WriteCondition)call.Set.When,
            IfVersion = call.Set.Version,
            KeepsExpiry = call.Set.KeepTimeToLive,
            TimeToLiveMs = (long)(call.Set.TimeToLive?.TotalMilliseconds ?? 0),
            Delta = call.Kind == OperationKind.Increment ? 1 : 0,
            Outcome = call.Outcome!.Value,
            Version = call.Version,
            Found = NameOf(call.Found),
            Number = call.Number,
            ExpiresAtMs = call.ExpiresAtMs,
            MayBeLost = call is { Outcome: HistoryOutcome.Done, MayBeLost: true },
        });
    }

    /// <summary>Checks all keys.</summary>
    public void Check()
    {
        if (_poppedTwice is not null)
            throw world.Violation($"Shard {shard}, invariant 19: two callers received {_poppedTwice}.");
        History history = new(World.UnixEpochMs, _operations);
        foreach (KeyVerdict verdict in LinearizabilityChecker.Check(history, Bounds with { ClockErrorMs = world.ClockErrorMs + 2 }))
        {
            world.Count($"Key{verdict.Verdict}");
            if (verdict.Verdict == LinearizabilityVerdict.Violated)
                throw world.Violation($"Shard {shard}, linearizability: {verdict.Excerpt}");
        }
    }

    /// <summary>Strips the padding from a client value, which has the form "client:number:padding".</summary>
    private static string? NameOf(string? value) => value?.TrimEnd('.');

    private static HistoryAction? ActionOf(OperationKind kind) => kind switch
    {
        OperationKind.Get => HistoryAction.Get,
        OperationKind.Peek => HistoryAction.Exists,
        OperationKind.Set => HistoryAction.Set,
        OperationKind.Delete => HistoryAction.Delete,
        OperationKind.Expire => HistoryAction.Expire,
        OperationKind.Increment => HistoryAction.Increment,
        OperationKind.Clear => HistoryAction.Clear,
        _ => null,
    };
}
