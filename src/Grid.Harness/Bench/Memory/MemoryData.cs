using System.Buffers;
using System.Globalization;
using System.Text;
using Grid.Harness.Bench.Sync;

namespace Grid.Harness.Bench.Memory;

/// <summary>A data type, and the elements that the benchmark stores in it.</summary>
/// <param name="Name">The name for <c>--types</c>.</param>
/// <param name="AddCommand">The command that adds elements.</param>
/// <param name="LengthCommand">The command that returns the number of elements.</param>
/// <param name="ElementBytes">The approximate size of an element's data.</param>
/// <param name="ElementsPerCommand">The maximum number of elements that one command adds.</param>
/// <param name="ArgumentsOf">Returns the arguments for the element with an index.</param>
internal sealed record MemoryType(
    string Name, string AddCommand, string LengthCommand, int ElementBytes, int ElementsPerCommand, Func<int, string[]> ArgumentsOf)
{
    /// <summary>The number of different members.</summary>
    public const int MaxSize = 10_000_000;

    private const int MemberBytes = 12;
    private const int MaxShortSortedSet = 128;
    private const int MaxShortStreamBytes = 2048;

    /// <summary>A string, whose elements are its bytes.</summary>
    public static MemoryType String { get; } = new("string", "SET", "STRLEN", 1, MaxSize, static _ => []);

    /// <summary>All types, in report order.</summary>
    public static IReadOnlyList<MemoryType> All { get; } =
    [
        String,
        new("hash", "HSET", "HLEN", 24, 100, static index => [Member("user", index), Member("item", index)]),
        new("list", "RPUSH", "LLEN", 12, 100, static index => [Member("user", index)]),
        new("set", "SADD", "SCARD", 12, 100, static index => [Member("user", index)]),
        new("sorted-set", "ZADD", "ZCARD", 20, 100, static index => [Number(index * 7919L % 100_000), Member("user", index)]),
        new("stream", "XADD", "XLEN", 24, 1, static index =>
            [Number(1_700_000_000_000 + (10L * index)), "sensor", Number(index % 500), "temperature", Number(index % 40)]),
    ];

    /// <summary>Returns the bytes that the published sizing rule gives for the elements of one key in Grid.</summary>
    public double EstimateBytes(int size) => Name switch
    {
        "string" => size,
        "hash" => 2.0 * (MemberBytes + 1) * size,
        "sorted-set" => (size <= MaxShortSortedSet ? MemberBytes + 9.0 : (2.0 * MemberBytes) + 20) * size,
        "stream" => EstimateStreamBytes(size),
        _ => (MemberBytes + 1.0) * size,
    };

    private double EstimateStreamBytes(int size)
    {
        // The fields repeat after this many entries.
        const int Period = 1000;
        string[][] entries = [.. Enumerable.Range(0, Math.Min(size, Period)).Select(ArgumentsOf)];
        double bytes = size * (6 + entries.Average(static entry => entry[2].Length + 1 + entry[4].Length + 1));
        double shortBytes = 45 + bytes + (size * (entries[0][1].Length + entries[0][3].Length + 13));
        return shortBytes <= MaxShortStreamBytes ? shortBytes : bytes;
    }

    /// <summary>Returns a text of 12 bytes. The factor has no divisor in common with the range, so it shuffles the indexes.</summary>
    private static string Member(string prefix, int index) =>
        string.Create(CultureInfo.InvariantCulture, $"{prefix}:{index * 6_180_339L % MaxSize:D7}");

    private static string Number(long number) => number.ToString(CultureInfo.InvariantCulture);
}

/// <summary>The data of one row: keys of 16 bytes that each have the same elements.</summary>
/// <param name="Type">The type of the keys.</param>
/// <param name="Size">The number of elements of a key.</param>
/// <param name="DataBytes">The approximate amount of data to measure.</param>
/// <param name="Scale">The factor by which the number of keys exceeds that amount.</param>
internal sealed record MemoryData(MemoryType Type, int Size, long DataBytes, int Scale = 1)
{
    private const int KeyBytes = 16;

    /// <summary>The approximate overhead of a key in any server, which keeps rows of small keys from taking much longer.</summary>
    private const int KeyOverheadBytes = 48;
    private const int WarmUpDivisor = 8;
    private const int MaxBatchCommands = 512;
    private const int MaxBatchBytes = 256 << 10;

    /// <summary>The number of keys whose memory is measured.</summary>
    public int Keys => Scale * (int)Math.Max(1, DataBytes / (KeyBytes + KeyOverheadBytes + ((long)Size * Type.ElementBytes)));

    /// <summary>The memory of a key in Grid by the published sizing rule.</summary>
    public double EstimatedBytesPerKey => KeyBytes + 30 + (1.1 * Type.EstimateBytes(Size));

    /// <summary>Loads a fraction of the data under other keys, so that the server compiles its code and allocates buffers.</summary>
    /// <exception cref="IOException">The server returned an error, or did not store the data.</exception>
    public Task WarmUpAsync(RedisConnection connection, CancellationToken cancellation) => Keys >= WarmUpDivisor
        ? LoadAsync(connection, "old", Keys / WarmUpDivisor, Size, cancellation)
        : LoadAsync(connection, "old", Keys, Math.Max(1, Size / WarmUpDivisor), cancellation);

    /// <summary>Loads the keys that are measured.</summary>
    /// <exception cref="IOException">The server returned an error, or did not store the data.</exception>
    public Task LoadAsync(RedisConnection connection, CancellationToken cancellation) =>
        LoadAsync(connection, "key", Keys, Size, cancellation);

    private static string KeyOf(string prefix, int number) => string.Create(CultureInfo.InvariantCulture, $"{prefix}:{number:D12}");

    private static ReadOnlyMemory<byte> Bytes(string text) => Encoding.ASCII.GetBytes(text);

    private async Task LoadAsync(RedisConnection connection, string prefix, int keys, int size, CancellationToken cancellation)
    {
        ReadOnlyMemory<byte>[][] commands = CreateCommands(size);
        ArrayBufferWriter<byte> batch = new();
        int batched = 0;
        for (int number = 0; number < keys; number++)
        {
            ReadOnlyMemory<byte> key = Bytes(KeyOf(prefix, number));
            foreach (ReadOnlyMemory<byte>[] command in commands)
            {
                command[1] = key;
                RedisConnection.Write(batch, command);
                if (++batched < MaxBatchCommands && batch.WrittenCount < MaxBatchBytes)
                    continue;
                await connection.SendAsync(batch.WrittenMemory, batched).WaitAsync(cancellation);
                batch.ResetWrittenCount();
                batched = 0;
            }
        }

        await connection.SendAsync(batch.WrittenMemory, batched).WaitAsync(cancellation);
        foreach (string key in (string[])[KeyOf(prefix, 0), KeyOf(prefix, keys - 1)])
        {
            string length = await connection.CallAsync($"{Type.LengthCommand} {key}").WaitAsync(cancellation);
            if (length != size.ToString(CultureInfo.InvariantCulture))
                throw new IOException($"{Type.LengthCommand} {key} returned {length} instead of {size}.");
        }
    }

    /// <summary>Returns the commands that fill one key. Their second part is the place for the key.</summary>
    private ReadOnlyMemory<byte>[][] CreateCommands(int size)
    {
        ReadOnlyMemory<byte> name = Bytes(Type.AddCommand);
        if (Type == MemoryType.String)
            return [[name, default, Bytes(new string('x', size))]];
        return [.. Enumerable.Range(0, size).Chunk(Type.ElementsPerCommand).Select(CreateCommand)];

        ReadOnlyMemory<byte>[] CreateCommand(int[] indexes) => [name, default, .. indexes.SelectMany(Type.ArgumentsOf).Select(Bytes)];
    }
}
