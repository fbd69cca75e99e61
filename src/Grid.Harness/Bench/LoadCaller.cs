using System.Buffers.Text;
using System.Text;

namespace Grid.Harness.Bench;

/// <summary>Generates random operations, keys and values, and makes one call at a time.</summary>
internal sealed class LoadCaller
{
    private const int KeyBytes = 14;
    private const int Counters = 1000;

    private readonly LoadBenchOptions _options;
    private readonly byte[] _values;
    private readonly byte[] _key = new byte[KeyBytes];
    private byte[][] _manyKeys = [];
    private KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>[] _entries = [];
    private ReadOnlyMemory<byte>[] _memories = [];
    private ulong _randomState;

    /// <param name="options">The workload.</param>
    /// <param name="values">The buffer that values are sliced from.</param>
    /// <param name="number">A number that is unique among concurrent callers.</param>
    public LoadCaller(LoadBenchOptions options, byte[] values, int number)
    {
        Number = number;
        _options = options;
        _values = values;
        _randomState = ((ulong)options.Seed * 0x9E37_79B9_7F4A_7C15) ^ ((ulong)(number + 1) * 0xD1B5_4A32_D192_ED03) | 1;
        Prefix(_key);
    }

    public int Number { get; }

    /// <inheritdoc cref="LoadBenchOptions.Lifetime"/>
    public TimeSpan? Lifetime => _options.Lifetime;

    /// <summary>Makes one call, chosen at random according to the mix.</summary>
    public ValueTask<LoadOutcome> CallOnceAsync(ILoadStore store) => store.CallAsync(RandomOperation(), this);

    /// <summary>Returns entries with consecutive keys. They are valid until this caller's next call.</summary>
    public ReadOnlySpan<KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>> Entries(int first, int count)
    {
        EnsureMany(count);
        for (int i = 0; i < count; i++)
        {
            WriteNumber(_manyKeys[i], first + i);
            _entries[i] = new(_manyKeys[i], RandomValue());
        }

        return _entries.AsSpan(0, count);
    }

    /// <summary>Returns the entries for a set-many. They are valid until this caller's next call.</summary>
    public ReadOnlySpan<KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>> RandomEntries()
    {
        int count = Math.Min(_options.ManyKeys, _options.Keys);
        if (!_options.ScattersKeys)
            return Entries(Draw(_options.Keys - count + 1), count);
        ReadOnlySpan<ReadOnlyMemory<byte>> keys = RandomKeys();
        for (int i = 0; i < count; i++)
            _entries[i] = new(keys[i], RandomValue());
        return _entries.AsSpan(0, count);
    }

    /// <summary>Returns the keys for a get-many, each in its own array. They are valid until this caller's next call.</summary>
    public ReadOnlySpan<ReadOnlyMemory<byte>> RandomKeys()
    {
        int count = _options.ManyKeys;
        EnsureMany(count);
        for (int i = 0; i < count; i++)
            WriteNumber(_manyKeys[i], Draw(_options.Keys));
        return _memories.AsSpan(0, count);
    }

    /// <summary>Returns a key that is valid until this caller's next call.</summary>
    public byte[] RandomKey()
    {
        WriteNumber(_key, Draw(_options.Keys));
        return _key;
    }

    /// <summary>Returns the key of a counter.</summary>
    public byte[] RandomCounter() => Encoding.ASCII.GetBytes($"counter:{Draw(Counters)}");

    /// <summary>Returns a value whose bytes never change.</summary>
    public ReadOnlyMemory<byte> RandomValue()
    {
        int length = _options.ValueBytesMin + Draw(_options.ValueBytesMax - _options.ValueBytesMin + 1);
        return _values.AsMemory(Draw(_values.Length - length + 1), length);
    }

    /// <summary>Returns a random number from 0 up to, but not including, <paramref name="below"/>.</summary>
    public int Draw(int below)
    {
        _randomState ^= _randomState << 13;
        _randomState ^= _randomState >> 7;
        _randomState ^= _randomState << 17;
        return (int)((_randomState >> 33) % (uint)below);
    }

    private LoadOperation RandomOperation()
    {
        LoadMix mix = _options.Mix;
        int draw = Draw(100);
        if ((draw -= mix.Get) < 0)
            return LoadOperation.Get;
        if ((draw -= mix.Set) < 0)
            return LoadOperation.Set;
        if ((draw -= mix.CompareAndSet) < 0)
            return LoadOperation.CompareAndSet;
        if ((draw -= mix.Increment) < 0)
            return LoadOperation.Increment;
        if ((draw -= mix.Delete) < 0)
            return LoadOperation.Delete;
        return draw - mix.GetMany < 0 ? LoadOperation.GetMany : LoadOperation.SetMany;
    }

    private void EnsureMany(int count)
    {
        if (_manyKeys.Length >= count)
            return;
        _manyKeys = new byte[count][];
        _memories = new ReadOnlyMemory<byte>[count];
        for (int i = 0; i < count; i++)
        {
            _manyKeys[i] = new byte[KeyBytes];
            Prefix(_manyKeys[i]);
            _memories[i] = _manyKeys[i];
        }

        _entries = new KeyValuePair<ReadOnlyMemory<byte>, ReadOnlyMemory<byte>>[count];
    }

    private static void Prefix(byte[] key) => "key:"u8.CopyTo(key);

    private static void WriteNumber(byte[] key, int number) => Utf8Formatter.TryFormat(number, key.AsSpan(4), out _, new System.Buffers.StandardFormat('D', KeyBytes - 4));
}

/// <summary>Thread-safe statistics that several callers share.</summary>
internal sealed class LoadLane
{
    private readonly Lock _lock = new();

    public LatencyHistogram Latencies { get; } = new();

    public long Operations { get; private set; }

    public long Misses { get; private set; }

    public long ConditionsFailed { get; private set; }

    public void Record(long nanoseconds, in LoadOutcome outcome)
    {
        lock (_lock)
        {
            Latencies.Record(nanoseconds);
            Operations += outcome.Operations;
            Misses += outcome.Misses;
            ConditionsFailed += outcome.ConditionsFailed;
        }
    }
}
