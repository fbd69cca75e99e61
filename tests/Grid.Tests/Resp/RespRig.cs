using System.Net;
using System.Text;
using Grid.Client;
using Grid.Client.Commands;
using Grid.Client.Contracts.Operator;
using Grid.Commands;
using Grid.Commands.Transactions;
using Grid.Core.Tests.Commands;
using Grid.Core.Tests.Commands.Shards;
using Grid.Formats.Buffers;
using Grid.Formats.Commands;
using Grid.Formats.Operations;
using Grid.Resp.Commands;
using Grid.Resp.Hosting;
using Grid.Resp.Scripting;
using Grid.Resp.Sessions;
using Grid.Security;
using Grid.Security.Users;
using Grid.Silo;
using Grid.Silo.Commands;
using Grid.Silo.Features;
using Grid.Silo.Topics;
using Grid.Tests.Client;
using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Options;

namespace Grid.Tests.Resp;

/// <summary>
/// A RESP port without sockets, on four shards of the real engine. A key's first letter selects its shard: a and e share one, and so do
/// b and f. Calls stay in flight until the test runs them. Text is Latin-1.
/// </summary>
internal sealed class RespRig : IRespData, ILocalPrimaries, IDisposable
{
    private const int ShardCount = 4;

    private readonly ShardedRig _cluster;
    private readonly CommandRig[] _shards;
    private readonly List<(ShardCall Call, byte[] Command, ulong Principal)> _inFlight = [];
    private readonly Callers _callers = new();
    private readonly TopicHub _topics;
    private readonly Func<RespServer> _createPort;

    public RespRig(GridOptions? options = null, long maxBufferBytes = 1 << 30, RespRig? joins = null, TimeProvider? scriptTime = null)
    {
        AuditLog audit = new(NullLoggerFactory.Instance);
        scriptTime ??= TimeProvider.System;
        ScriptCommands scripts = new(NullLogger.Instance, scriptTime, static () => new GridOptions { RespPort = 6379 });
        SiloCommands commands = new([new ScriptProvider(scripts)], _callers, audit);
        _cluster = new ShardedRig(static (_, key) => key[0] % ShardCount, commands.Host, ShardCount);
        _shards = _cluster.Shards;
        _topics = new TopicHub(network: null, Time);
        GridSettings settings = new(Options.Create(options ?? new GridOptions()));
        RespHost host = new(settings, _callers, audit, _topics, Time);
        Node = new RigNode(this, joins?.Node);
        _createPort = () => new(RespCommands.Create(commands.Table, scripts), this, this, host, Node, Time, NullLogger<RespServer>.Instance)
        {
            Buffers = new RespBuffers(maxBufferBytes),
        };
        Server = _createPort();
    }

    public VirtualTime Time { get; } = new();

    /// <summary>The last command that the port sent.</summary>
    public byte[] LastSent { get; private set; } = [];

    /// <summary>The scope of that operation.</summary>
    public OperationScope LastScope { get; private set; }

    public RespServer Server { get; }

    public RigNode Node { get; }

    /// <summary>The commands in flight, each as its name and first argument.</summary>
    public string[] InFlight => [.. _inFlight.Select(static call => Summary(call.Command))];

    /// <summary>The oldest command in flight.</summary>
    public byte[] OldestSent => _inFlight[0].Command;

    /// <summary>The calls in flight.</summary>
    public ShardCall[] Calls => [.. _inFlight.Select(static call => call.Call)];

    /// <summary>The shards whose primaries answer directly. By default there are none.</summary>
    public HashSet<int> LocalShards { get; } = [];

    /// <summary>Whether those primaries have no replicas, so that they also answer writes.</summary>
    public bool CommitsAlone { get; set; }

    public bool IsEverything => CommitsAlone && LocalShards.Count == ShardCount;

    /// <summary>A key whose direct commands are declined.</summary>
    public string DeclinedKey { get; set; } = "";

    /// <summary>The number of gets, which check no permission, in each window of direct commands that has any.</summary>
    public List<int> DirectReads { get; } = [];

    /// <summary>Writes the file for SYNC.</summary>
    public Func<SnapshotContents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask>, CancellationToken, Task>? Export { get; set; }

    /// <summary>Takes the place of <see cref="LocalShards"/>.</summary>
    public ILocalPrimaries? Primaries { get; set; }

    public KeyspaceRouting Routing => Primaries?.Routing ?? KeyspaceRouting.Initial;

    public Client Connect(PortRole role = PortRole.Standalone)
    {
        Client client = new(this, Server);
        client.Session.State.Role = role;
        Server.Clients.Add(client.Session);
        return client;
    }

    /// <summary>Connects to the port of another silo, which has the same shards.</summary>
    public Client ConnectToNewPort() => new(this, _createPort());

    /// <summary>Replaces the users. Each is a name followed by its grants, and has its name as its password.</summary>
    public void SetUsers(params string[] users) => _callers.Learn(new UserTable(
        users.Select(static user => user.Split(' ')).Select(static words => new UserRecord { Name = words[0], Grants = [.. words[1..]] })));

    /// <summary>Runs the call with the given summary and delivers its reply, or delivers <paramref name="reply"/> instead.</summary>
    public void Run(string summary, string? reply = null)
    {
        int index = Array.IndexOf(InFlight, summary);
        (ShardCall call, byte[] command, ulong principal) = _inFlight[index];
        _inFlight.RemoveAt(index);
        CommandRig shard = _shards[call.Shard];
        (shard.Keyspace, shard.Principal, shard.IsResp3) = (call.Keyspace, principal, call.IsResp3);
        call.Complete(reply is null ? _cluster.Run(shard, command) : Encoding.Latin1.GetBytes(reply));
    }

    public void RunAll()
    {
        while (_inFlight.Count > 0)
            Run(Summary(_inFlight[0].Command));
    }

    public int ShardOf(string keyspace, ReadOnlySpan<byte> key) => key[0] % ShardCount;

    public int ShardOf(KeyspaceRouting routing, string keyspace, ReadOnlySpan<byte> key, ulong hash) => ShardOf(keyspace, key);

    public int[] ShardsOf(string keyspace) => [.. Enumerable.Range(0, ShardCount)];

    public bool CanExecute(int shard, bool isWrite) =>
        Primaries?.CanExecute(shard, isWrite) ?? (LocalShards.Contains(shard) && (!isWrite || CommitsAlone));

    /// <summary>Without <see cref="Primaries"/>, this declines a get instead of skipping it.</summary>
    public int Execute(DirectWindow window, RespWriter replies)
    {
        if (Primaries is not null)
            return Primaries.Execute(window, replies);
        if (window.Commands.ToArray().Count(command => command.Kind == OperationKind.Get && !IsRemote(command)) is > 0 and var gets)
            DirectReads.Add(gets);
        for (int i = 0; i < window.Commands.Length; i++)
        {
            Operation operation = window.OperationAt(i);
            if (window.FollowsCalls || IsRemote(window.Commands[i]) || Encoding.Latin1.GetString(operation.Key) == DeclinedKey)
                return i;
            CommandRig shard = _shards[window.Commands[i].Shard];
            (shard.Keyspace, shard.Principal, shard.IsResp3) = (window.Keyspace, window.Principal, replies.IsResp3);
            window.Commands[i].ReplyStart = replies.Buffer.Length;
            replies.Raw(_cluster.Run(shard, CommandOf(operation)));
        }

        return window.Commands.Length;

        bool IsRemote(DirectCommand command) => command.Kind == OperationKind.Get && !LocalShards.Contains(command.Shard);
    }

    public void Send(ShardCall call, in Operation operation)
    {
        byte[] command = CommandOf(operation);
        LastScope = operation.Scope;
        LastSent = command;
        _inFlight.Add((call, command, operation.Principal));
    }

    public IKeyspace GetKeyspace(string name) => throw new NotSupportedException("The tests with a silo cover this.");

    public ValueTask<GridValue<byte[]>> WaitAsync(
        string keyspace, KeyWait wait, Func<WaitTicket, ValueTask<GridValue<byte[]>>> attempt, CancellationToken cancellation) =>
        throw new NotSupportedException("The tests with a silo cover this.");

    public Task ExportAsync(SnapshotContents contents, Func<ReadOnlyMemory<byte>, CancellationToken, ValueTask> write, CancellationToken cancellation) =>
        Export!(contents, write, cancellation);

    public Task<int> CountReplicasAsync(long wanted) => Task.FromResult(1);

    public void Dispose()
    {
        Server.Dispose();
        _topics.Dispose();
        _cluster.Dispose();
    }

    private static byte[] CommandOf(in Operation operation) => operation.Kind switch
    {
        OperationKind.Get => CommandRig.Encode("GET", Encoding.Latin1.GetString(operation.Key)),
        OperationKind.Set => CommandRig.Encode("SET", Encoding.Latin1.GetString(operation.Key), Encoding.Latin1.GetString(operation.Value)),
        _ => operation.Value.ToArray(),
    };

    private static string Summary(byte[] command)
    {
        CommandArguments arguments = CommandArguments.Parse(command, []);
        if (Ascii.Equals(arguments[0], GroupCommand.Name))
            return $"GROUP {arguments.Count / 2}";
        return arguments.Is(0, "GRID.BATCH"u8) || arguments.Is(0, "GRID.MULTI"u8)
            ? "EXEC"
            : $"{Encoding.Latin1.GetString(arguments[0])} {Encoding.Latin1.GetString(arguments[1])}";
    }

    /// <summary>One connection.</summary>
    internal sealed class Client : IRespPeer
    {
        private readonly RespRig _rig;

        public Client(RespRig rig, RespServer port) => (_rig, Session) = (rig, new RespSession(port, this));

        public RespSession Session { get; }

        public bool IsClosed { get; private set; }

        public string? Violation { get; private set; }

        public EndPoint? RemoteEndPoint => null;

        public EndPoint? LocalEndPoint => null;

        /// <summary>Sends a command, and repeats the arguments of one more key until it is too large for a transaction.</summary>
        public void SendTooManyKeys(string command, string repeated)
        {
            string[] words = $"{command} {string.Join(' ', Enumerable.Repeat(repeated, ShardCommands.MaxAtomicKeys))}".Split(' ');
            string arguments = string.Concat(words.Select(static word => $"${word.Length}\r\n{word}\r\n"));
            _ = Session.ReceiveAsync(Encoding.ASCII.GetBytes($"*{words.Length}\r\n{arguments}"));
        }

        /// <summary>Sends inline commands in one write.</summary>
        /// <returns>Whether the session accepts more input.</returns>
        public bool Send(params string[] commands) =>
            Session.ReceiveAsync(Encoding.Latin1.GetBytes(string.Concat(commands.Select(static command => $"{command}\r\n")))).IsCompleted;

        /// <summary>Takes the output, with spaces in place of its line breaks.</summary>
        public string Read() => ReadRaw().Replace("\r\n", " ", StringComparison.Ordinal).TrimEnd();

        /// <summary>Takes the output.</summary>
        public string ReadRaw()
        {
            StringBuilder text = new();
            while (Session.Replies.Take() is PooledBuffer output)
            {
                text.Append(Encoding.Latin1.GetString(output.Span));
                output.Release();
            }

            Session.OnWritten();
            return text.ToString();
        }

        /// <summary>Sends commands, runs their calls and returns the replies.</summary>
        public string Call(params string[] commands)
        {
            Send(commands);
            _rig.RunAll();
            return Read();
        }

        public void OnOutput()
        {
        }

        public void Close(string? violation) => (IsClosed, Violation) = (true, Violation ?? violation);

        public Task<string> LogInAsync(string? name, string secret) =>
            name == secret ? Task.FromResult(secret) : Task.FromException<string>(new CommandException("WRONGPASS"));
    }

    private sealed class ScriptProvider(ScriptCommands scripts) : ICommandProvider
    {
        public IEnumerable<CommandSpec> Commands => scripts.Commands;
    }
}
