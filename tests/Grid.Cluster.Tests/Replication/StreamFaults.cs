using Grid.Formats.Links;
using Grid.Streams;

namespace Grid.Cluster.Tests.Replication;

/// <summary>Injects and counts faults in the replication traffic of a test's cluster, either at a rate or in specific items.</summary>
internal sealed class StreamFaults(int seed) : IGridStreamFaults
{
    private readonly Lock _lock = new();
    private readonly Random _random = new(seed);
    private readonly Dictionary<(string Streams, GridStreamFaultKind Kind), long> _injected = [];
    private readonly List<SetTrap> _traps = [];
    private readonly List<InjectedFault> _injectedFaults = [];
    private readonly Dictionary<string, double> _rates = [];

    public static IReadOnlyList<GridStreamFaultKind> Kinds { get; } =
        [GridStreamFaultKind.Drop, GridStreamFaultKind.Duplicate, GridStreamFaultKind.FlipBit, GridStreamFaultKind.Cut, GridStreamFaultKind.Swap];

    /// <summary>Injects faults into this fraction of the items on a kind of stream. All fault kinds are equally frequent.</summary>
    public void SetRate(string streams, double rate)
    {
        lock (_lock)
            _rates[streams] = rate;
    }

    /// <summary>Returns the number of faults injected on a kind of stream.</summary>
    public long Injected(string streams, params GridStreamFaultKind[] kinds)
    {
        lock (_lock)
            return kinds.Sum(kind => _injected.GetValueOrDefault((streams, kind)));
    }

    /// <summary>
    /// Injects a fault into the next matching item on the streams to a silo. The task completes when it has been injected.
    /// </summary>
    /// <param name="streams">The kind of stream.</param>
    /// <param name="item">The kind of item.</param>
    /// <param name="fault">The fault to inject.</param>
    /// <param name="key">Part of the stream's key: a silo's name, or a shard and a silo.</param>
    /// <param name="times">The number of items to affect.</param>
    public Task Trap(string streams, LinkItemKind item, GridStreamFaultKind fault, string key = "", int times = 1)
    {
        SetTrap trap = new(streams, item, fault, key) { Left = times };
        lock (_lock)
            _traps.Add(trap);
        return trap.Sprung.Task;
    }

    /// <summary>
    /// Changes the bodies of matching items and recomputes their checksums, so that the body's own format must detect the change.
    /// </summary>
    /// <param name="streams">The kind of stream.</param>
    /// <param name="which">Selects items by header and body.</param>
    /// <param name="change">Changes the body in place and returns its remaining length.</param>
    /// <param name="times">The number of items to affect.</param>
    public InjectedFault InjectFault(string streams, DescribesItem which, ChangesBody change, int times = int.MaxValue)
    {
        InjectedFault injected = new(streams, which, change) { Left = times };
        lock (_lock)
            _injectedFaults.Add(injected);
        return injected;
    }

    /// <summary>Stops all fault injection.</summary>
    public void Stop()
    {
        lock (_lock)
        {
            _traps.Clear();
            _injectedFaults.Clear();
            _rates.Clear();
        }
    }

    /// <summary>Removes the traps on one kind of stream.</summary>
    public void EndTraps(string streams)
    {
        lock (_lock)
            _traps.RemoveAll(trap => trap.Streams == streams);
    }

    public override string ToString()
    {
        lock (_lock)
            return string.Join(", ", _injected.Select(pair => $"{pair.Key.Kind} on {pair.Key.Streams}: {pair.Value}"));
    }

    GridStreamFault IGridStreamFaults.OnItem(StreamId streamId, ReadOnlySpan<byte> bytes)
    {
        lock (_lock)
        {
            string streams = streamId.GetNamespace() ?? "";
            foreach (InjectedFault injected in _injectedFaults)
            {
                if (injected.Wants(streams, bytes))
                    return injected.Fault();
            }

            GridStreamFaultKind kind = Decide(streams, streamId, bytes);
            if (kind == GridStreamFaultKind.None)
                return default;
            _injected[(streams, kind)] = _injected.GetValueOrDefault((streams, kind)) + 1;
            return new GridStreamFault(kind, kind switch
            {
                GridStreamFaultKind.FlipBit => _random.NextInt64(bytes.Length * 8L),
                GridStreamFaultKind.Cut => _random.NextInt64(bytes.Length),
                _ => 0,
            });
        }
    }

    private GridStreamFaultKind Decide(string streams, StreamId id, ReadOnlySpan<byte> bytes)
    {
        foreach (SetTrap trap in _traps)
        {
            if (trap.Streams != streams || (LinkItemKind)bytes[1] != trap.Item || !id.GetKeyAsString().Contains(trap.Key, StringComparison.Ordinal))
                continue;
            if (--trap.Left == 0)
                _traps.Remove(trap);
            trap.Sprung.TrySetResult();
            return trap.Fault;
        }

        // Choose the least frequent kind so far. With a random choice, one of the five might not occur for a long time.
        return _random.NextDouble() < _rates.GetValueOrDefault(streams) ? Kinds.MinBy(kind => _injected.GetValueOrDefault((streams, kind))) : GridStreamFaultKind.None;
    }

    /// <summary>Returns whether an item matches.</summary>
    internal delegate bool DescribesItem(in LinkItem item, ReadOnlySpan<byte> body);

    /// <summary>Changes a body in place and returns its remaining length.</summary>
    internal delegate int ChangesBody(Span<byte> body);

    /// <summary>A rule that corrupts item bodies under valid checksums.</summary>
    internal sealed class InjectedFault(string streams, DescribesItem which, ChangesBody change)
    {
        private int _count;

        public required int Left { get; set; }

        /// <summary>Completes when all requested items have been corrupted.</summary>
        public TaskCompletionSource Over { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);

        /// <summary>The number of items corrupted so far.</summary>
        public int Count => Volatile.Read(ref _count);

        public bool Wants(string on, ReadOnlySpan<byte> bytes)
        {
            if (Left == 0 || on != streams)
                return false;
            LinkItem item = LinkItem.Read(bytes, out ReadOnlySpan<byte> body);
            return which(item, body);
        }

        public GridStreamFault Fault()
        {
            if (--Left == 0)
                Over.TrySetResult();
            Interlocked.Increment(ref _count);
            return new GridStreamFault(GridStreamFaultKind.Rewrite, Change: item =>
            {
                item.Truncate(LinkItem.HeadLength + change(item.WritableSpan[LinkItem.HeadLength..]));
                LinkItem.Seal(item);
            });
        }
    }

    private sealed record SetTrap(string Streams, LinkItemKind Item, GridStreamFaultKind Fault, string Key)
    {
        public int Left { get; set; }

        public TaskCompletionSource Sprung { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
