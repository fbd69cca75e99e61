using System.Text;
using System.Text.Json;
using Grid.Client;
using Grid.Client.Contracts.Operator;
using Grid.Client.Hosting;
using Grid.Formats;
using Grid.Formats.Aof;
using Grid.Replication.Disk;
using Grid.Security.OrleansInternals;
using Grid.Security.Users;
using Grid.Server.Configuration;
using Grid.Server.Transfer;
using Grid.Server.Web.Admin;
using Grid.Silo.Hosting;
using Grid.Silo.Security.Users;
using Grid.Silo.Users;
using Grid.Tests.Server.Transfer;
using Orleans.Serialization;

namespace Grid.Tests.Fuzz;

/// <content>Targets for text: files that operators write, and input from browsers and applications.</content>
internal static partial class FuzzTargets
{
    private static Dictionary<string, FuzzTarget> Texts() => new()
    {
        ["configurations"] = new([SiloJson, Encoding.Unicode.GetPreamble().Concat(Encoding.Unicode.GetBytes(Encoding.UTF8.GetString(SiloJson))).ToArray()], static input => Expect<FormatException>(() => SettingsFile.Parse(input))),
        ["copies of users"] = new([UsersJson()], static input => Expect<InvalidDataException>(() => ReadUsers(input))) { Inputs = 1_000 },
        ["manifests of redis"] = new(["file a.aof.1.base.rdb seq 1 type b\nfile \"a b\\x41.aof\" seq 2 type i\nfile old.aof seq 1 type h\n"u8.ToArray()], static input => Expect<PayloadException>(() => AofManifest.Parse(Encoding.UTF8.GetString(input)))),
        ["imports"] = new([Commands], static input => ReadImport(input)) { Inputs = 200, AllocatedMax = 512 << 20 },
        ["positions"] = new([Encoding.ASCII.GetBytes(Position())], static input => ReadPosition(Encoding.UTF8.GetString(input))),
        ["headers of browsers"] = new(["Basic YW5uYTpzZWNyZXQ="u8.ToArray(), "basic Og=="u8.ToArray()], static input => AdminLogin.Read(Encoding.Latin1.GetString(input))),
        ["names"] = new(["base-3-00000001000200030405060708090a0b-3-0000000000000077.rdb"u8.ToArray(), "silo-1.example.com:11111"u8.ToArray(), "[::1]"u8.ToArray(), "12 GiB"u8.ToArray(), Encoding.ASCII.GetBytes(PasswordHash.Decoy)], ReadNames),
        ["client preambles"] = new([ClientPreambles.SerializeToArray(new ClientPreamble { Client = GrainId.Create("sys.client", Client) })], static input => Expect<Exception>(() => ClientPreambles.Deserialize<ClientPreamble>(input))),
    };

    private static Serializer ClientPreambles => Deliveries.Serializer;

    private static byte[] SiloJson => """
        {
          // A comment.
          "Silo": { "SiloPort": 11111, "Address": "10.0.0.1" },
          "Grid": { "ShardCount": 64, "Keyspaces": { "a": { "EntriesMax": 5 } }, "List": [1, "two", null, true, []], },
          "Security": {}
        }
        """u8.ToArray();

    private static byte[] Commands => Encoding.ASCII.GetBytes(string.Concat(new[]
    {
        "SELECT 0", "SET a 1 PXAT 4102444800000", "INCRBY a 41", "APPEND b text", "SETRANGE b 9 more", "SETBIT c 9 1", "RENAME b d", "COPY d e DB 1 REPLACE", "MOVE c 1", "EXPIRE a 100",
        "PERSIST a", "MSET f 1 g 2", "MSETEX 2 h 1 i 2 PX 5", "GETDEL f", "LPUSH l a", "ZUNIONSTORE z 1 a", "SORT l STORE a",
        "XADD x MAXLEN = 5 LIMIT 9 1-1 f v", "XTRIM x MINID = 1 KEEPREF", "HSETEX h KEEPTTL FIELDS 1 f v", "SELECT 1", "FLUSHDB", "DEL a",
    }.Select(static line => line.Split(' ')).Select(static words => $"*{words.Length}\r\n{string.Concat(words.Select(static word => $"${word.Length}\r\n{word}\r\n"))}")));

    /// <summary>Reads an import file and, if it is a server's log, applies its commands.</summary>
    private static void ReadImport(byte[] input) => Expect<NotSupportedException>(() => Expect<PayloadException>(() =>
    {
        using ImportRun run = new(new MemoryTarget(), new ImportSettings { Keyspaces = new Dictionary<int, string>() }, TimeProvider.System);
        run.RunAsync(new ImportSource("a log", [new ImportPart("a log", input.Length, 0, () => new MemoryStream(input))], IsLog: true, input.Length), static _ => { }, CancellationToken.None).GetAwaiter().GetResult();
    }));

    private static byte[] UsersJson() => JsonSerializer.SerializeToUtf8Bytes(new UserState
    {
        Version = 7,
        Users = [new UserRecord { Name = "boss", Password = "hash", Grants = ["*=all"] }, new UserRecord { Name = "shop", Grants = ["orders*=read,write"] }],
        Taken = ["mark"],
    });

    private static void ReadUsers(byte[] input)
    {
        string file = Path.GetTempFileName();
        try
        {
            File.WriteAllBytes(file, input);
            if (new UserCopy(file).Read() is { } state)
                new UserTable(state.Users).Find("boss")?.On("orders"u8);
        }
        finally
        {
            File.Delete(file);
        }
    }

    private static string Position()
    {
        ChangePosition position = new();
        position.Open(4);
        position.Set(1, 7, -1);
        position.Set(3, ulong.MaxValue, 5);
        return position.ToString();
    }

    private static void ReadPosition(string text)
    {
        if (ChangePosition.TryParse(text, out ChangePosition? position) && !ChangePosition.TryParse(position.ToString(), out _))
            throw new InvalidOperationException("A position that was read cannot be read again.");
    }

    private static void ReadNames(byte[] input)
    {
        string text = Encoding.UTF8.GetString(input);
        _ = BaseFile.TryParse(text, out _);
        HostPort.Parse(text, 1);
        MemoryAmount.Parse(text, 1L << 34);
        PasswordHash.IsHash(text);
    }
}
