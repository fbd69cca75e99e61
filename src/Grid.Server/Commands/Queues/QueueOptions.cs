using System.CommandLine;
using Grid.Admin.Queues;
using Grid.Client;
using Grid.Server.Clusters;
using Grid.Server.Terminals;

namespace Grid.Server.Commands.Queues;

/// <summary>The options that select a cluster and a queue.</summary>
/// <param name="isNameOptional">Whether the command also works on all queues.</param>
/// <param name="onlyKind">The only kind of queue that the command works on, or null for both.</param>
internal sealed class QueueOptions(bool isNameOptional = false, string? onlyKind = null)
{
    private const int DefaultLimit = 100;

    private readonly ConnectOptions _connect = new();
    private readonly Option<bool> _stream = new("--stream") { Description = "NAME is a durable stream provider, not a work queue." };
    private readonly Argument<string?> _name = new("NAME")
    {
        Description = onlyKind switch
        {
            QueueName.Jobs => "The name of the work queue.",
            QueueName.Stream => "The name of the durable stream provider.",
            _ => "The name of the work queue or of the durable stream provider.",
        },
        Arity = isNameOptional ? ArgumentArity.ZeroOrOne : ArgumentArity.ExactlyOne,
    };

    public Option<bool> Json { get; } = new("--json") { Description = "Print the result as JSON." };

    public static Option<int> CreateLimit(string items)
    {
        Option<int> limit = new("--limit")
        {
            Description = $"The maximum number of {items} to list.",
            HelpName = "N",
            DefaultValueFactory = _ => DefaultLimit,
        };
        limit.Validators.Add(static result =>
        {
            if (result.Tokens is [var token] && int.TryParse(token.Value, out int value) && value < 1)
                result.AddError("--limit must be at least 1.");
        });
        return limit;
    }

    /// <summary>Fails if a queue has no keys, so that a misspelled name does not look like an empty queue.</summary>
    public async Task RequireDataAsync(IGrid grid, QueueName queue, CancellationToken cancellation)
    {
        if ((await grid.GetKeyspace(queue.Keyspace).GetStatisticsAsync(cancellationToken: cancellation)).Entries > 0)
            return;
        string hint = onlyKind is null && queue.Kind == QueueName.Jobs ? " For a durable stream provider, add --stream." : "";
        throw new CommandException(ExitCode.No, $"'{queue.Name}' has no data in keyspace {queue.Keyspace}. See 'grid queue list'.{hint}");
    }

    public void AddTo(Command command)
    {
        command.Arguments.Insert(0, _name);
        if (onlyKind is null)
            command.Add(_stream);
        command.Add(Json);
        _connect.AddTo(command);
        command.Validators.Add(result =>
        {
            if (isNameOptional && result.GetValue(_stream) && result.GetResult(_name) is null or { Tokens.Count: 0 })
                result.AddError("--stream needs a NAME. Without one, all queues are listed.");
        });
    }

    /// <summary>Makes a command print one line for each item: its cells, or its JSON.</summary>
    public Command SetListing<T>(Command command, Func<QueueCall, Task<T[]>> list, Func<T, string?[]> cells, Option<int>? limit = null)
        where T : notnull => SetAction(command, async call =>
    {
        T[] items = await list(call);
        foreach (T item in items)
        {
            if (call.Parsed.GetValue(Json))
                Terminal.WriteJson(item, oneLine: true);
            else
                Console.Out.WriteLine(string.Join('\t', cells(item).Select(static cell => QueueText.Escape(cell ?? "-"))));
        }

        if (limit is not null && items.Length == call.Parsed.GetValue(limit))
            Terminal.Note("there may be more. Raise --limit to list them.");
    });

    /// <summary>Makes a command run a change, and print a sentence if it succeeds. A partial effect adds a warning.</summary>
    public Command SetChange(Command command, string done, Func<QueueCall, Task<QueueChange>> change) => SetAction(command, async call =>
    {
        QueueChange result = await change(call);
        if (call.Parsed.GetValue(Json))
            Terminal.WriteJson(new { Changed = 1, result.Id, result.Warning });
        else
            Console.Out.WriteLine(result.Id is null ? done : $"{done} Its ID is {result.Id}.");
        if (result.Warning is not null)
            Terminal.Note($"warning: {result.Warning}");
    });

    /// <summary>Connects, and runs an action with the queue if one was named. An invalid name is a usage error.</summary>
    public async Task<int> RunAsync(
        ParseResult parsed, Func<ClusterConnection, QueueName?, Task<int>> action, CancellationToken cancellation)
    {
        string kind = onlyKind ?? (parsed.GetValue(_stream) ? QueueName.Stream : QueueName.Jobs);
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

    private Command SetAction(Command command, Func<QueueCall, Task> action)
    {
        AddTo(command);
        command.SetAction((parsed, cancellation) => RunAsync(parsed, async (cluster, queue) =>
        {
            await RequireDataAsync(cluster.Grid, queue!.Value, cancellation);
            try
            {
                await action(new QueueCall(parsed, cluster.Grid, queue.Value.Name, cancellation));
                return ExitCode.Done;
            }
            catch (GridConflictException refused)
            {
                throw new CommandException(ExitCode.No, QueueText.Escape(refused.Message));
            }
        }, cancellation));
        return command;
    }
}

/// <summary>One run of a command on a queue that exists.</summary>
internal sealed record QueueCall(ParseResult Parsed, IGrid Grid, string Name, CancellationToken Cancellation);
