using BenchmarkDotNet.Attributes;
using Grid.Formats.Mutations;
using Grid.Replication.Sessions;

namespace Grid.Benchmarks.Replication;

/// <summary>Measures a session table at its default capacity: 4,096 clients with 64 unsettled operations each.</summary>
[MemoryDiagnoser]
public class SessionBenchmarks
{
    private const int Clients = 4096;
    private const int Unsettled = 64;
    private const int Batch = 64;

    private readonly SessionTable _table = new();
    private long _number;
    private ulong _random = 88172645463325252;

    [GlobalSetup]
    public void Fill()
    {
        for (int client = 0; client < Clients; client++)
            _table.Open(client, (ulong)client + 1, floor: 1, offset: client + 1);
        while (_number < Unsettled)
            RecordForEach();
    }

    /// <summary>Records an operation of a client and settles its oldest one.</summary>
    [Benchmark(OperationsPerInvoke = Clients)]
    public void Record() => RecordForEach();

    /// <summary>Looks up a retried operation.</summary>
    [Benchmark(OperationsPerInvoke = Batch)]
    public int Find()
    {
        int found = 0;
        for (int i = 0; i < Batch; i++)
        {
            if (_table.Find((Next() % Clients) + 1)!.TryFind(_number - (long)(Next() % Unsettled), out _))
                found++;
        }

        return found;
    }

    /// <summary>Measures the pause that a snapshot or a comparison of copies imposes on the shard's writes.</summary>
    [Benchmark]
    public ulong Freeze() => _table.Freeze().EvictedUpTo;

    /// <summary>Measures a snapshot's work on the table, which runs concurrently with writes.</summary>
    [Benchmark]
    public int Pack() => _table.Pack().Count;

    /// <summary>Measures the work on the table for a comparison of copies.</summary>
    [Benchmark]
    public ulong Digest() => _table.Digest();

    private void RecordForEach()
    {
        _number++;
        for (int client = 0; client < Clients; client++)
            _table.Record(new MutationOrigin(client, _number, Math.Max(1, _number - Unsettled + 1)), keyspace: 0, clears: false, keyHash: Next(), version: (ulong)_number, result: 0);
    }

    private ulong Next()
    {
        _random ^= _random << 13;
        _random ^= _random >> 7;
        return _random ^= _random << 17;
    }
}
