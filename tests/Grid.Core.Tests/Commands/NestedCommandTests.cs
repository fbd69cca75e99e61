using System.Text;
using Grid.Commands;
using Grid.Commands.Transactions;
using Xunit;

namespace Grid.Core.Tests.Commands;

/// <summary>Checks the permissions and the arguments of the commands with which a client nests others.</summary>
public sealed class NestedCommandTests : IDisposable
{
    private readonly CommandRig _rig = new();

    public NestedCommandTests()
    {
        foreach (string keyspace in new[] { "readable", "secret", "default" })
        {
            _rig.Keyspace = keyspace;
            _rig.Run("SADD", "s", keyspace);
        }

        _rig.Principal = 1;
        _rig.Host = new CommandHost
        {
            Permissions = static (_, keyspace) => keyspace switch
            {
                "default" => KeyAccess.All,
                "readable" => KeyAccess.Read | KeyAccess.View,
                _ => KeyAccess.None,
            },
        };
    }

    public void Dispose() => _rig.Dispose();

    [Theory]
    [InlineData("SUNIONSTORE default/d readable/s default/s", ":2")]
    [InlineData("SUNIONSTORE default/d secret/s", "-NOPERM")]
    [InlineData("SUNIONSTORE readable/d default/s", "-NOPERM")]
    [InlineData("SMOVE default/s readable/s default", "-NOPERM")]
    [InlineData("SINTERCARD 2 default/s secret/s", "-NOPERM")]
    [InlineData("SUNION default/s s", "-ERR the command is malformed")]
    [InlineData("GRID.BATCH ATOMIC 0", "-ERR GRID.BATCH cannot")]
    public void A_command_across_keyspaces_needs_the_permissions_that_it_uses_in_each(string command, string reply)
    {
        Assert.StartsWith(reply, _rig.Run("GRID.ACROSS", Nested(command)), StringComparison.Ordinal);
        Assert.Equal(":1\r\n", _rig.Run("SCARD", "s"));
    }

    [Theory]
    [InlineData("1 readable s default SADD,s,x default SCARD,s", ":1\r\n:2\r\n")]
    [InlineData("1 default s default INCR,s", "kind of value\r\n")]
    [InlineData("1 readable s readable SADD,s,x", "the grant 'readable=write'\r\n")]
    [InlineData("1 secret s", "the grant 'secret=read'\r\n")]
    [InlineData("2 default s", "syntax error\r\n")]
    public void A_trial_reports_replies_and_errors_and_changes_nothing(string arguments, string end)
    {
        string[] command = ["GRID.TRY", .. arguments.Split(' ').Select(static one => one.Contains(',') ? Nested(one.Replace(',', ' ')) : one)];
        Transaction transaction = _rig.Begin(isReadOnly: true);
        Assert.EndsWith(end, Encoding.Latin1.GetString(_rig.Evaluate(CommandRig.Encode(command))), StringComparison.Ordinal);
        Assert.False(transaction.HasChanges);
        transaction.End();
    }

    [Fact]
    public void The_version_from_a_trial_ends_when_a_hash_field_expires()
    {
        _rig.Run("HSET", "h", "brief", "1", "lasting", "2");
        _rig.Run("HPEXPIRE", "h", "100", "FIELDS", "1", "brief");
        Transaction transaction = _rig.Begin(isReadOnly: true);
        string version = Encoding.Latin1.GetString(_rig.Evaluate(CommandRig.Encode("GRID.TRY", "1", "default", "h")))[^10..^2];
        transaction.End();

        string[] commit = ["GRID.BATCH", "ATOMIC", "1", "default", "h", "VERSION", version];
        Assert.Equal("*0\r\n", _rig.Run(commit));
        _rig.NowMs += 100;
        Assert.Equal(":0\r\n", _rig.Run(commit));
    }

    [Fact]
    public void A_trial_cannot_drop_the_writes_of_a_batch() =>
        Assert.StartsWith("-ERR a trial", _rig.Run("GRID.TRY", "1", "default", "s"), StringComparison.Ordinal);

    private static string Nested(string command) => Encoding.Latin1.GetString(CommandRig.Encode(command.Replace('/', '\0').Split(' ')));
}
