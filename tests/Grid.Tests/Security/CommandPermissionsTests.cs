using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Replication.Rigs;
using Grid.Formats.Buffers;
using Grid.Formats.Operations;
using Grid.Replication.Primary;
using Grid.Security;
using Grid.Security.Users;
using Grid.Silo.Commands;
using Microsoft.Extensions.Logging;
using Xunit;

namespace Grid.Tests.Security;

/// <summary>Tests the path of a user's command from the silo's front to the permission check at the shard.</summary>
public sealed class CommandPermissionsTests : IDisposable
{
    private readonly Callers _callers = new();
    private readonly AuditLines _audit = new();
    private readonly PrimaryRig _shard = new(new PrimaryOptions { Replicas = 0 });

    public CommandPermissionsTests()
    {
        _callers.Learn(new UserTable([User("reader", "orders=read"), User("writer", "orders=write"), User("owner", "*=data")]));
        _shard.Core.CommandHost = new SiloCommands([new PushElsewhere()], _callers, new AuditLog(_audit)).Host;
    }

    public void Dispose() => _audit.Dispose();

    [Fact]
    public void The_front_overwrites_the_principal_of_a_restricted_user()
    {
        foreach (ulong claimed in new[] { 0ul, KnownUser.PrincipalOf("writer") })
            Assert.StartsWith("-NOPERM", Send("reader", claimed, "RPUSH", "k", "v"), StringComparison.Ordinal);
        Assert.Equal(":1\r\n", Send("writer", 0, "RPUSH", "k", "v"));
        Assert.Equal("*1\r\n$1\r\nv\r\n", Send("reader", 0, "LRANGE", "k", "0", "-1"));
        Assert.Equal(["User 'reader' does not have permission to run a command that needs Write on keyspace 'orders'"], _audit.Lines);
    }

    [Theory]
    [InlineData("reader", true, KeyList.Flags, false)]
    [InlineData("writer", true, KeyList.Flags, true)]
    [InlineData("reader", false, KeyList.Flags, true)]
    [InlineData("reader", true, OperationFlags.KeysOnly, true)]
    public void A_user_who_may_read_keys_may_wait_for_them_by_name(string user, bool hasKeyList, OperationFlags flags, bool isRefused)
    {
        PooledBuffer batch = Requests.Build([]);
        Operation poll = new() { Kind = OperationKind.Changes, Flags = flags, Key = hasKeyList ? KeyList.Encode([1, 2]) : [] };
        new OperationWriter(batch).Write("orders", poll);
        RequestHeader.PatchCount(batch, 1);
        Assert.Equal(isRefused, CheckedBatch.Refuse(_callers.Users.Find(user)!, batch, out _) is not null);
    }

    [Fact]
    public void An_extension_command_needs_permissions_on_every_keyspace_that_it_uses()
    {
        Assert.StartsWith("-NOPERM", Send("writer", 0, "ELSEWHERE"), StringComparison.Ordinal);
        Assert.Equal(":1\r\n", Send("owner", 0, "ELSEWHERE"));
    }

    [Fact]
    public void A_removed_or_anonymous_user_has_no_permissions()
    {
        ulong writer = _callers.Users.PrincipalOf("writer");
        _callers.Learn(new UserTable([User("owner", "*=data")]));
        foreach (ulong principal in new[] { writer, _callers.Users.PrincipalOf("writer"), _callers.Users.PrincipalOf("") })
            Assert.StartsWith("-NOPERM", Execute(Batch(principal, "RPUSH", "k", "v")), StringComparison.Ordinal);
        Assert.Equal((0ul, 0ul), (_callers.Users.PrincipalOf("owner"), UserTable.Empty.PrincipalOf("")));
    }

    [Fact]
    public void The_principal_of_a_name_never_changes() => Assert.Equal(0xDCEBA34A9641093Dul, KnownUser.PrincipalOf("reader"));

    private static UserRecord User(string name, string grant) => new() { Name = name, Grants = [grant] };

    private static PooledBuffer Batch(ulong principal, params string[] command)
    {
        PooledBuffer batch = PooledBuffer.Rent(256);
        new RequestHeader(0, 1, 0, 0, 0, 1000, WriteDurability.Replicated, false).Write(batch);
        Operation operation = new() { Kind = OperationKind.WriteCommand, Key = "k"u8, Value = CommandRig.Encode(command), Principal = principal };
        new OperationWriter(batch).Write("orders", operation);
        RequestHeader.PatchCount(batch, 1);
        return batch;
    }

    private string Send(string user, ulong claimed, params string[] command)
    {
        PooledBuffer batch = Batch(claimed, command);
        Assert.Null(CheckedBatch.Refuse(_callers.Users.Find(user)!, batch, out _));
        return Execute(batch);
    }

    private string Execute(PooledBuffer batch) => _shard.Execute(batch).Done.Only.Value!;

    private sealed class PushElsewhere : ICommandProvider
    {
        public IEnumerable<CommandSpec> Commands =>
        [
            new("ELSEWHERE", 1, KeyAccess.None, static (context, _) => context.Call("other", CommandRig.Encode("RPUSH", "k", "v"), context.Reply)),
        ];
    }

    private sealed class AuditLines : ILoggerFactory, ILogger
    {
        public List<string> Lines { get; } = [];

        public ILogger CreateLogger(string categoryName) => this;

        public void AddProvider(ILoggerProvider provider) => throw new NotSupportedException();

        public IDisposable? BeginScope<TState>(TState state)
            where TState : notnull => null;

        public bool IsEnabled(LogLevel logLevel) => true;

        public void Log<TState>(LogLevel logLevel, EventId eventId, TState state, Exception? exception, Func<TState, Exception?, string> formatter) =>
            Lines.Add(formatter(state, exception));

        public void Dispose() => Lines.Clear();
    }
}
