using System.Text;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Mutations;
using Grid.Formats.Operations;

namespace Grid.Tests.Simulation.Progress;

/// <summary>Writes to one primary at a fixed rate, from its own silo and without waiting for replies, so that there is never a gap.</summary>
/// <param name="primary">The primary. The writes end with its term.</param>
/// <param name="usesOneHash">True to update random fields of one large hash, and false to increment random counters.</param>
internal sealed class SteadyWriter(SimPrimary primary, bool usesOneHash)
{
    /// <summary>The approximate size of a mutation.</summary>
    public const int WriteBytes = 220;

    private const int MaxOutstanding = 1000;
    private const ulong Client = 0x57EAD1;

    private readonly World _world = primary.Silo.World;
    private readonly SortedSet<long> _outstanding = [];
    private long _sent;
    private int _keys;
    private bool _isStopped;

    /// <summary>The position of the last acknowledged write.</summary>
    public LogPosition Acknowledged { get; private set; }

    /// <summary>The number of writes that the primary has refused or left indeterminate.</summary>
    public int Failures { get; private set; }

    /// <summary>Creates the keys or fields.</summary>
    public void Fill(int keys)
    {
        _keys = keys;
        for (int key = 0; key < keys; key++)
            Write(key);
        _world.RunUntil(_world.NowMs + 10_000, () => _outstanding.Count == 0);
    }

    public void Start(int intervalUs)
    {
        if (_isStopped || primary.Core.IsDown)
            return;
        if (_outstanding.Count < MaxOutstanding)
            Write(_world.Random.Below(_keys));
        _world.After(intervalUs, primary.Silo, () => Start(intervalUs));
    }

    public void Stop() => _isStopped = true;

    private static Op SetField(string field, string value)
    {
        PooledBuffer command = PooledBuffer.Rent(WriteBytes);
        CommandWriter writer = new(command);
        foreach (string argument in (string[])["HSET", "large", field, value])
            writer.Add(Encoding.UTF8.GetBytes(argument));
        Op operation = new(OperationKind.WriteCommand, "large") { Encoded = command.Span.ToArray() };
        command.Release();
        return operation;
    }

    private void Write(int key)
    {
        long number = ++_sent;
        _outstanding.Add(number);
        Op operation = usesOneHash ? SetField($"f{key}", $"v{number}".PadRight(200, '.')) : Op.Add($"n{key}".PadRight(200, '.'), 1);
        PooledBuffer request = Requests.Build(
            [operation with { Keyspace = "steady" }],
            client: Client,
            number: number,
            epoch: primary.Core.Epoch,
            firstOperation: number,
            settledBelow: _outstanding.Min);
        primary.Execute(request.Span, reply => OnReply(number, Answer.Read(reply)));
        request.Release();
    }

    private void OnReply(long number, Answer answer)
    {
        _outstanding.Remove(number);
        if (answer.Results is [{ Status: OperationStatus.Ok, Version: var version }])
            Acknowledged = new LogPosition(EntryVersion.Epoch(version), EntryVersion.Offset(version));
        else
            Failures++;
    }
}
