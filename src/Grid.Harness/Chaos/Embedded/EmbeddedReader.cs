using System.Diagnostics.Metrics;
using System.Globalization;
using Grid.Client;
using Grid.Harness.Chaos.Load;
using Grid.Histories;

namespace Grid.Harness.Chaos.Embedded;

/// <summary>Reads a round's keys in an embedded application, and records the reads in a file that survives a kill.</summary>
/// <remarks>
/// The application never writes, and each key has its own read in flight. A call that waits for an unreachable primary would otherwise
/// hold up the reads that a replica could answer incorrectly.
/// </remarks>
internal sealed class EmbeddedReader : IDisposable
{
    /// <summary>Starts a line with a number of the recorded reads that a replica has answered.</summary>
    public const string ReplicaPrefix = "# replica ";

    /// <summary>Starts a line with an exception that the client's contract does not allow.</summary>
    public const string UnexpectedPrefix = "# unexpected ";

    private readonly Lock _lock = new();
    private readonly MeterListener _listener = new();
    private readonly IKeyspace _keyspace;
    private readonly HistoryClock _clock;
    private readonly Task?[] _reads;
    private readonly CancellationToken _stopping;
    private StreamWriter? _file;
    private long _answered;

    public EmbeddedReader(IGrid grid, EmbeddedRound round, string folder, CancellationToken stopping)
    {
        _keyspace = grid.GetKeyspace(round.Keyspace);
        _clock = new HistoryClock(round.Origin, round.OriginUnixMs);
        _reads = new Task?[round.Keys];
        _stopping = stopping;
        _file = new StreamWriter(Path.Combine(round.ReadsIn(folder), $"{Environment.ProcessId}-{Guid.NewGuid():N}.history"));
        HistoryText.WriteHead(_file, round.OriginUnixMs);
        _listener.InstrumentPublished = static (instrument, listener) =>
        {
            if (instrument.Name == "grid.replica.reads")
                listener.EnableMeasurementEvents(instrument);
        };
        _listener.SetMeasurementEventCallback<long>((_, value, tags, _) => _answered += tags is [{ Value: "answered" }] ? value : 0);
        _listener.Start();
    }

    /// <summary>Starts a read of each key that has none in flight.</summary>
    public void StartReads()
    {
        // A replica in this process answers before the call returns. The metric also counts the concurrent reads of other processes.
        long before = CountAnswered();
        int completed = 0;
        for (int key = 0; key < _reads.Length; key++)
        {
            if (_reads[key] is { IsCompleted: false })
                continue;
            Task read = _reads[key] = ReadAsync(key);
            completed += read.IsCompleted ? 1 : 0;
        }

        Write(string.Create(CultureInfo.InvariantCulture, $"{ReplicaPrefix}{Math.Clamp(CountAnswered() - before, 0, completed)}"));
        lock (_lock)
            _file?.Flush();
    }

    public void Dispose()
    {
        _listener.Dispose();
        lock (_lock)
        {
            _file?.Dispose();
            _file = null;
        }
    }

    private long CountAnswered()
    {
        _answered = 0;
        _listener.RecordObservableInstruments();
        return _answered;
    }

    private async Task ReadAsync(int key)
    {
        CallRecorder recorder = new(Environment.ProcessId, _clock);
        Write(HistoryText.Line(await new MixedCaller(_keyspace, "", _reads.Length, 0, recorder).ReadAsync(key)));
        if (recorder.Unexpected is [string failure] && !_stopping.IsCancellationRequested)
            Write(UnexpectedPrefix + failure.ReplaceLineEndings(" "));
    }

    private void Write(string line)
    {
        lock (_lock)
            _file?.Write(line + "\n");
    }
}
