using System.Globalization;
using System.Text;
using Grid.Client;
using Grid.Client.Routing;
using Grid.Harness.Chaos.Load;

namespace Grid.Harness.Chaos.Measure;

/// <summary>One write of a probe.</summary>
/// <param name="Shard">The key's shard.</param>
/// <param name="Key">The key's index.</param>
/// <param name="CallUs">The start time.</param>
/// <param name="ReturnUs">The completion time.</param>
/// <param name="Failure">The error, or null if the write was acknowledged.</param>
internal readonly record struct ProbedWrite(int Shard, int Key, long CallUs, long ReturnUs, string? Failure)
{
    /// <summary>The latency, in milliseconds.</summary>
    public double Ms => (ReturnUs - CallUs) / 1000.0;
}

/// <summary>Writes sequentially to a few keys of every shard and records the latency of each write.</summary>
internal sealed class WriteProbe : IAsyncDisposable
{
    private const int KeysPerShard = 2;
    private static readonly TimeSpan Poll = TimeSpan.FromMilliseconds(50);

    private readonly CancellationTokenSource _stop = new();
    private readonly HistoryClock _clock;
    private readonly List<ProbedWrite>[] _writes;
    private readonly Task[] _writers;
    private readonly long[] _acknowledged;
    private readonly long[] _acknowledgedCallUs;
    private readonly byte[][] _keys;

    /// <summary>Starts the writers.</summary>
    /// <param name="clients">The clients, which are assigned to keys round-robin.</param>
    /// <param name="shards">The number of shards.</param>
    /// <param name="pause">The delay between two writes to a key.</param>
    /// <param name="clock">The clock for the recorded times.</param>
    public WriteProbe(IReadOnlyList<HarnessClient> clients, int shards, TimeSpan pause, HistoryClock clock)
    {
        _clock = clock;
        _keys = Spread(shards);
        _writes = [.. _keys.Select(static _ => new List<ProbedWrite>())];
        _acknowledged = new long[_keys.Length];
        _acknowledgedCallUs = new long[_keys.Length];
        _writers = [.. _keys.Select((key, i) => WriteAsync(clients[i % clients.Count].Grid.GetKeyspace("probe"), i, ShardHash.Shard(key, shards), pause, _stop.Token))];
    }

    /// <summary>Waits until every key has an acknowledged write that started after a given time, or the timeout expires.</summary>
    public async Task UntilWrittenSinceAsync(long us, TimeSpan limit, CancellationToken cancellation)
    {
        while (!Enumerable.Range(0, _keys.Length).All(i => Volatile.Read(ref _acknowledgedCallUs[i]) > us) && _clock.NowUs - us < limit.TotalMicroseconds)
            await Task.Delay(Poll, cancellation);
    }

    /// <summary>Stops the writers and returns all writes.</summary>
    public async Task<IReadOnlyList<ProbedWrite>> StopAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writers);
        return [.. _writes.SelectMany(static writes => writes)];
    }

    /// <summary>Counts the keys whose value is older than their last acknowledged write. Call <see cref="StopAsync"/> first.</summary>
    public async Task<int> CountLostAsync(HarnessClient client)
    {
        IKeyspace keyspace = client.Grid.GetKeyspace("probe");

        // These reads are not measured, so they can use a long timeout.
        CallOptions longTimeout = new() { Timeout = TimeSpan.FromMinutes(1) };
        int lost = 0;
        for (int i = 0; i < _keys.Length; i++)
        {
            byte[]? found = await keyspace.GetAsync(_keys[i], longTimeout);
            if (found is null ? _acknowledged[i] > 0 : long.Parse(Encoding.ASCII.GetString(found), CultureInfo.InvariantCulture) < _acknowledged[i])
                lost++;
        }

        return lost;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_writers);
        _stop.Dispose();
    }

    private async Task WriteAsync(IKeyspace keyspace, int i, int shard, TimeSpan pause, CancellationToken stop)
    {
        await Task.Delay(pause * (i / (double)_keys.Length), CancellationToken.None);

        // Start above the numbers of earlier probes, so that a leftover value counts as older.
        for (long number = _clock.OriginUnixMs; !stop.IsCancellationRequested; number++)
        {
            long called = _clock.NowUs;
            string? failure = null;
            try
            {
                await keyspace.SetAsync(_keys[i], Encoding.ASCII.GetBytes(number.ToString(CultureInfo.InvariantCulture)), cancellationToken: CancellationToken.None);
                _acknowledged[i] = number;
                Volatile.Write(ref _acknowledgedCallUs[i], called);
            }
            catch (Exception reported)
            {
                failure = $"{reported.GetType().Name}: {reported.Message}";
            }

            _writes[i].Add(new ProbedWrite(shard, i, called, _clock.NowUs, failure));
            await Task.Delay(pause, CancellationToken.None);
        }
    }

    /// <summary>Returns <see cref="KeysPerShard"/> keys for every shard.</summary>
    private static byte[][] Spread(int shards)
    {
        int[] left = [.. Enumerable.Repeat(KeysPerShard, shards)];
        List<byte[]> keys = [];
        for (int i = 0; keys.Count < shards * KeysPerShard; i++)
        {
            byte[] key = Encoding.ASCII.GetBytes(string.Create(CultureInfo.InvariantCulture, $"probe:{i}"));
            if (left[ShardHash.Shard(key, shards)]-- > 0)
                keys.Add(key);
        }

        return [.. keys];
    }
}
