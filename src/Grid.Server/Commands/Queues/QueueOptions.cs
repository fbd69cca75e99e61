using System.CommandLine;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Server.Clusters;

namespace Grid.Server.Commands.Queues;

/// <summary>The options that select a cluster and a queue.</summary>
internal sealed class QueueOptions(bool isNameOptional = false)
{
    private readonly ConnectOptions _connect = new();
    private readonly Option<bool> _stream = new("--stream") { Description = "NAME is a durable stream provider, not a work queue." };
    private readonly Argument<string?> _name = new("NAME")
    {
        Description = "The name of the work queue or of the durable stream provider.",
        Arity = isNameOptional ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne,
    };

    public Option<bool> Json { get; } = new("--json") { Description = "Print the result as JSON." };

    /// <summary>Fails if a queue has no keys, so that a misspelled name does not look like an empty queue.</summary>
    public static async Task RequireDataAsync(IGrid grid, QueueName queue, CancellationToken cancellation)
    {
        if ((await grid.GetKeyspace(queue.Keyspace).GetStatisticsAsync(cancellationToken: cancellation)).Entries > 0)
            return;
        string hint = queue.Kind == QueueName.Jobs ? " For a durable stream provider, add --stream." : "";
        throw new CommandException(ExitCode.No, $"'{queue.Name}' has no data in keyspace {queue.Keyspace}. See 'grid queue list'.{hint}");
    }

    public void AddTo(Command command)
    {
        command.Add(_name);
        command.Add(_stream);
        command.Add(Json);
        _connect.AddTo(command);
        command.Validators.Add(result =>
        {
            if (isNameOptional && result.GetValue(_stream) && result.GetResult(_name) is null or { Tokens.Count: 0 })
                result.AddError("--stream needs a NAME. Without one, all queues are listed.");
        });
    }

    /// <summary>Connects, and runs an action with the queue if one was named. An invalid name is a usage error.</summary>
    public async Task<int> RunAsync(
        ParseResult parsed, Func<ClusterConnection, QueueName?, Task<int>> action, CancellationToken cancellation)
    {
        string kind = parsed.GetValue(_stream) ? QueueName.Stream : QueueName.Jobs;
        QueueName? queue = parsed.GetValue(_name) is { } name ? new QueueName(kind, name) : null;
        await using ClusterConnection cluster = await _connect.OpenAsync(parsed, cancellation);
        try
        {
            // Opening checks the name.
            _ = queue?.Open(cluster.Grid);
            return await action(cluster, queue);
        }
        catch (ArgumentException invalid)
        {
            throw CommandException.Usage(invalid);
        }
    }
}
