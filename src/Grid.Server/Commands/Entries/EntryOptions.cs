using System.CommandLine;
using Grid.Client;
using Grid.Server.Clusters;

namespace Grid.Server.Commands.Entries;

/// <summary>The options shared by the commands that read and write entries.</summary>
internal sealed class EntryOptions
{
    private readonly Option<string> _keyspace = new("--keyspace", "-k") { Description = "The keyspace.", HelpName = "NAME", DefaultValueFactory = _ => DefaultKeyspace };
    private readonly ConnectOptions _connect = new();

    public const string DefaultKeyspace = "default";

    public Option<bool> Json { get; } = new("--json") { Description = "Print the result as JSON." };

    public Option<bool> KeyHex { get; } = new("--key-hex") { Description = "Interpret keys as hexadecimal." };

    public void AddTo(Command command)
    {
        command.Add(_keyspace);
        command.Add(Json);
        _connect.AddTo(command);
    }

    /// <summary>Connects and runs <paramref name="work"/> on the keyspace.</summary>
    public Task<int> RunAsync(ParseResult parsed, Func<IKeyspace, Task<int>> work, CancellationToken cancellation) =>
        RunAsync(parsed, (_, keyspace) => work(keyspace), cancellation);

    /// <summary>Connects and runs <paramref name="work"/> on the connection and the keyspace.</summary>
    public async Task<int> RunAsync(ParseResult parsed, Func<ClusterConnection, IKeyspace, Task<int>> work, CancellationToken cancellation)
    {
        await using ClusterConnection cluster = await _connect.OpenAsync(parsed, cancellation);
        try
        {
            return await work(cluster, cluster.Grid.GetKeyspace(parsed.GetValue(_keyspace)!));
        }
        catch (ArgumentException outside)
        {
            throw CommandException.Usage(outside);
        }
    }
}
