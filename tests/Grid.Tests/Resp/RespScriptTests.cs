using System.Text;
using Grid.Formats.Operations;
using Xunit;

namespace Grid.Tests.Resp;

/// <summary>Tests how the port sends a transaction that calls scripts by their hash.</summary>
public sealed class RespScriptTests : IDisposable
{
    private const string Increment = "return redis.call('incr', KEYS[1])";

    private readonly RespRig _rig = new();
    private readonly RespRig.Client _client;

    public RespScriptTests() => _client = _rig.Connect();

    public void Dispose() => _rig.Dispose();

    /// <summary>The commands are golden: primaries of other versions read them.</summary>
    [Theory]
    [InlineData(FormatLevels.Commands, 0, "\nGRID.BATCH\u0005MULTI\u00010\adefault\u0006\u0003GET\u0001a" +
        "\adefault\u0012\u0004EVAL\breturn 1\u00011\u0001a\adefault\u0012\u0004EVAL\breturn 1\u00011\u0001e")]
    [InlineData(FormatLevels.Extended, FormatLevels.Extended, "\nGRID.MULTI\u00012\0\u000e\u0004EVAL\breturn 1\u00010\adefault\u00010\u0006\u0003GET\u0001a" +
        "\adefault\u00011\u0004\u00011\u0001a\adefault\u00011\u0004\u00011\u0001e")]
    public void A_script_is_repeated_only_for_older_silos(int clusterLevel, int neededLevel, string command)
    {
        _rig.Format.Adopt(clusterLevel);
        string sha = _rig.Server.Scripts.Load("return 1"u8);
        Assert.EndsWith("*3 $-1 :1 :1", _client.Call("MULTI", "GET a", $"EVALSHA {sha} 1 a", $"EVALSHA {sha} 1 e", "EXEC"), StringComparison.Ordinal);
        Assert.Equal((command, neededLevel), (Encoding.Latin1.GetString(_rig.LastSent.Command), _rig.LastSent.FormatLevel));
    }

    [Fact]
    public void A_transaction_whose_scripts_would_not_fit_raises_the_format_level()
    {
        string sha = _rig.Server.Scripts.Load(Encoding.ASCII.GetBytes(Increment.PadRight(200_000)));
        _client.Send(["MULTI", .. Enumerable.Repeat($"EVALSHA {sha} 1 a", 500), "EXEC"]);
        Assert.Equal(FormatLevels.Extended, _rig.LastSent.FormatLevel);
        Assert.InRange(_rig.LastSent.Command.Length, 200_000, 220_000);

        _rig.Format.Adopt(FormatLevels.Extended);
        _rig.RunAll();
        Assert.EndsWith(":499 :500", _client.Read(), StringComparison.Ordinal);
    }

    [Fact]
    public void Shared_scripts_keep_their_variant_their_database_and_the_watch()
    {
        _rig.Format.Adopt(FormatLevels.Extended);
        string sha = _rig.Server.Scripts.Load(Encoding.ASCII.GetBytes(Increment));
        string[] transaction = ["MULTI", $"EVALSHA {sha} 1 a", $"EVALSHA_RO {sha} 1 a", "SELECT 1", $"EVALSHA {sha} 1 a", "EXEC"];
        Assert.Matches(@"\*4 :1 -ERR Write commands are not allowed.* \+OK :1$", _client.Call(["WATCH e", .. transaction]));
        Assert.EndsWith("*-1", _client.Call(["WATCH e", "SET e 1", .. transaction]), StringComparison.Ordinal);
    }
}
