using System.Text;
using Grid.Formats.Collections;

namespace Grid.Core.Tests.Commands;

/// <summary>Generates commands that patch large strings and move large collections, alone or in transactions. Text is Latin-1.</summary>
/// <param name="seed">The seed.</param>
/// <param name="loads">Whether to include the pieces of loads.</param>
internal sealed class LargeValueCommands(int seed, bool loads = true)
{
    public const string OtherKeyspace = "other";

    private readonly Random _random = new(seed);
    private readonly Queue<string[]> _pieces = new();

    /// <summary>Returns the encoded pieces of a list of the numbers from 0 on.</summary>
    public static string[] ListPieces(string key, int elements, ulong load = 0)
    {
        List<string> pieces = [];
        PieceBuilder builder = new((in piece) => pieces.Add(Encoding.Latin1.GetString((piece with { Version = load }).ToArray())));
        builder.Begin(Encoding.Latin1.GetBytes(key), EntryType.List, expiryUnixMs: 0);
        for (int i = 0; i < elements; i++)
            builder.Add(new Item([], Encoding.Latin1.GetBytes($"{i}")));
        builder.End();
        return [.. pieces];
    }

    /// <summary>Returns a transaction on the keyspace and on <see cref="OtherKeyspace"/>, or the next piece of a load.</summary>
    public string[] Next(string keyspace)
    {
        if (loads && _random.Next(6) == 0)
            return NextPiece();
        List<string> batch = ["GRID.BATCH", "MULTI", "0"];
        for (int count = _random.Next(2) == 0 ? 1 : _random.Next(12); count > 0; count--)
        {
            (string here, string there) = _random.Next(5) == 0 ? (OtherKeyspace, keyspace) : (keyspace, OtherKeyspace);
            batch.AddRange(here, Encoding.Latin1.GetString(CommandRig.Encode(Command(there).Split(' '))));
        }

        return [.. batch];
    }

    private string[] NextPiece()
    {
        string key = $"l{_random.Next(4)}";
        foreach (string piece in _pieces.Count == 0 ? ListPieces(key, _random.Next(600, 1600)) : [])
            _pieces.Enqueue(["GRID.LOAD", key, piece]);
        return _pieces.Dequeue();
    }

    private string Command(string otherKeyspace)
    {
        (string text, string list, string other) = ($"s{_random.Next(3)}", $"l{_random.Next(4)}", $"l{_random.Next(4)}");
        (string any, int offset) = (_random.Next(2) == 0 ? text : list, _random.Next(_random.Next(8) == 0 ? 24_000 : 3000));
        return _random.Next(26) switch
        {
            0 or 1 => $"SETBIT {text} {(8 * offset) + _random.Next(8)} {_random.Next(2)}",
            2 or 3 => $"SETRANGE {text} {offset} {Text(200)}",
            4 or 5 => $"APPEND {text} {Text(900)}",
            6 => $"BITFIELD {text} INCRBY i37 {8 * offset} {_random.Next()} GET u9 {(8 * offset) + 3} SET u8 #{offset / 2} 7",
            7 => $"GETRANGE {text} {offset} {offset + _random.Next(300)}",
            8 => $"{_random.GetItems<string>(["GET", "STRLEN", "BITCOUNT"], 1)[0]} {text}",
            9 => $"GETBIT {text} {8 * offset}",
            10 or 11 => $"RPUSH {list} {string.Join(' ', Enumerable.Range(0, _random.Next(1, 200)).Select(_ => Text(12)))}",
            12 => $"LSET {list} {_random.Next(100)} {Text(12)}",
            13 => $"LPOP {list} {_random.Next(150)}",
            14 => $"LRANGE {list} 0 -1",
            15 or 16 or 17 or 18 => $"RENAME {list} {other}",
            19 => $"RENAMENX {any} {other}",
            20 or 21 => $"GRID.MOVE {list} {otherKeyspace}",
            22 => _random.Next(2) == 0 ? $"PEXPIREAT {any} {4_102_444_800_000 + offset}" : $"PERSIST {any}",
            23 => $"PEXPIRETIME {any}",
            24 => $"COPY {any} {other} REPLACE",
            _ => _random.Next(3) == 0 ? $"RENAME {list} {text}" : $"DEL {any}",
        };
    }

    private string Text(int maxLength) => _random.GetString("abcdefgh", _random.Next(1, maxLength));
}
