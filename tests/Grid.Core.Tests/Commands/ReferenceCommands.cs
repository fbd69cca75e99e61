using System.Text;

namespace Grid.Core.Tests.Commands;

/// <summary>Generates transactions that rename large strings, copy large collections of each type, and change both.</summary>
/// <param name="seed">The seed.</param>
internal sealed class ReferenceCommands(int seed)
{
    /// <summary>The keys differ in length, and the longest exceeds the room of a string's array.</summary>
    public static readonly string[] Keys = ["a", "bb", "a-longer-key", "another-longer-key", "e", "f", new('k', 300)];

    private readonly Random _random = new(seed);
    private int _streamId;

    public string[] Next(string keyspace)
    {
        List<string> batch = ["GRID.BATCH", "MULTI", "0"];
        for (int count = _random.Next(2) == 0 ? 1 : _random.Next(8); count > 0; count--)
        {
            foreach (string command in Commands().Split(';'))
                batch.AddRange(keyspace, Encoding.Latin1.GetString(CommandRig.Encode(command.Split(' '))));
        }

        return [.. batch];
    }

    private string Commands()
    {
        (string key, string other) = (Keys[_random.Next(Keys.Length)], Keys[_random.Next(Keys.Length)]);
        int number = _random.Next(100);
        return _random.Next(30) switch
        {
            0 or 1 => $"SET {key} {Text(16_000, 24_000)}",
            2 => $"MSET {key} {Text(17_000, 18_000)} {other} {Text(17_000, 18_000)}",
            3 => $"DEL {key};RPUSH {key} {Many(1200, _ => number < 50 ? Text(1, 30) : $"{_random.Next()}")}",
            4 => $"DEL {key};HSET {key} {Many(150, i => $"{i}{Text(1, i % 5 == 0 ? 600 : 9)} {Text(1, i % 7 == 0 ? 3000 : 20)}")}",
            5 => $"DEL {key};ZADD {key} {Many(300, i => $"{_random.Next(50)} {i}{Text(number / 2, 2 + number)}")}",
            6 => $"DEL {key};{Many(90, i => $"XADD {key} {++_streamId}-1 f{i % 3} {Text(90, 200)}", ';')}",
            7 or 8 => $"APPEND {key} {Text(1, 900)};SETRANGE {key} {number * 250} {Text(1, 90)}",
            9 or 10 => $"LSET {key} {number} {Text(1, 30)};LPOP {key} {number};HSET {key} {number} {Text(1, 2000)}",
            11 => $"ZADD {key} {number} {Text(50, 60)};ZPOPMIN {key} {number};XTRIM {key} MAXLEN {number};XADD {key} {++_streamId}-1 g v",
            12 => $"GETRANGE {key} {number * 200} {number * 210};STRLEN {key};LINDEX {key} {number};ZRANGE {key} 0 3",
            13 => number < 70 ? $"PEXPIREAT {key} {4_102_444_800_000 + number}" : $"PERSIST {key}",
            14 => $"DEL {key}",
            15 => $"RENAMENX {key} {other}",
            < 20 => $"RENAME {key} {other}",
            20 => $"COPY {key} {other}",
            _ => $"COPY {key} {other} REPLACE",
        };
    }

    private static string Many(int count, Func<int, string> item, char separator = ' ') =>
        string.Join(separator, Enumerable.Range(0, count).Select(item));

    private string Text(int minLength, int maxLength) => _random.GetString("abcdefgh", _random.Next(minLength, maxLength));
}
