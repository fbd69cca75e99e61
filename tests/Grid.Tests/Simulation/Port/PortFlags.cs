using Grid.Histories;

namespace Grid.Tests.Simulation.Port;

/// <summary>A writer pipelines sets of values and then of a flag. A reader on the same port awaits the flag, and gets the values.</summary>
/// <remarks>The writer also gets some values in the same pipeline.</remarks>
/// <param name="world">The simulation.</param>
/// <param name="random">The source of randomness.</param>
/// <param name="connect">Opens another connection to a port.</param>
internal sealed class PortFlags(World world, SimRandom random, Func<SimPort, PortConnection> connect)
{
    private const int MaxValues = 16;
    private const int MaxPolls = 6;

    private readonly List<Value> _values = [];
    private PortConnection? _reader;

    public void Publish(PortConnection writer)
    {
        if (_reader is { IsOpen: true, Unanswered: > 0 })
            return;
        if (_reader?.Port != writer.Port)
            _reader = connect(writer.Port);
        Value[] values = [.. Enumerable.Range(0, random.Between(1, Math.Max(MaxValues, world.Plan.Shards))).Select(_ => Set(writer))];
        Poll(_reader!, Set(writer), values, MaxPolls);
    }

    public void Check()
    {
        if (_values.Find(static value => value is { Stored: HistoryOutcome.Done, WriterMissedIt: true }) is { } unseen)
            throw world.Violation($"Invariant P2: a get has overtaken its connection's set of {unseen.Key}.");
        if (_values.Find(static value => value is { Stored: HistoryOutcome.Done, WasMissing: true }) is { } overtaken)
            throw world.Violation($"Invariant P6: a reader of the writer's port has seen a later set, but not that of {overtaken.Key}.");
    }

    private Value Set(PortConnection writer)
    {
        Value value = new(world.KeyOf(random.Below(world.Plan.Shards), $"value{_values.Count}"));
        _values.Add(value);
        writer.Send(["SET", value.Key, "1"], reply => value.Stored = writer.OutcomeOf(reply));
        if (random.Chance(0.3))
            writer.Send(["GET", value.Key], reply => value.WriterMissedIt = reply is { Text: null });
        return value;
    }

    private void Poll(PortConnection reader, Value flag, Value[] values, int pollsLeft) => reader.Send(["GET", flag.Key], reply =>
    {
        if (reader.OutcomeOf(reply) != HistoryOutcome.Done || !reader.IsOpen)
            return;
        if (reply!.Text is not null)
            Read(reader, values);
        else if (pollsLeft > 1)
            Poll(reader, flag, values, pollsLeft - 1);
    });

    private void Read(PortConnection reader, Value[] values)
    {
        world.Count("PortFlagSeen");
        foreach (Value value in values)
            reader.Send(["GET", value.Key], reply => value.WasMissing = reply is { Text: null });
    }

    private sealed record Value(string Key)
    {
        public HistoryOutcome Stored { get; set; } = HistoryOutcome.Unknown;

        public bool WasMissing { get; set; }

        public bool WriterMissedIt { get; set; }
    }
}
