using System.Globalization;
using System.Net;
using System.Text.Json;
using Grid.Harness.Processes;
using Grid.Server;
using Grid.Server.Terminals;

namespace Grid.Harness.Bench.Peers;

/// <summary>
/// Generates load on a Redis port with BullMQ, in a Node.js process that runs <c>bullmq-load.js</c>. An operation is a job that is added,
/// processed and completed. The latencies are those of adding a job.
/// </summary>
internal sealed class BullMqDriver(IPEndPoint port) : ILoadDriver, IAsyncDisposable
{
    /// <summary>How long the worker can take to complete the remaining jobs after a workload's duration.</summary>
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromMinutes(2);

    private AnsweringProcess? _node;

    /// <summary>Removes the BullMQ rows, with a note, if Node.js or the package is not installed.</summary>
    /// <exception cref="CommandException">No row remains.</exception>
    public static async Task<IReadOnlyList<PeersRow>> KeepRunnableAsync(IReadOnlyList<PeersRow> rows)
    {
        PeersRow[] others = [.. rows.Where(static row => row.Setup.Load != PeersLoad.BullMq)];
        if (others.Length == rows.Count || await IsInstalledAsync())
            return rows;
        const string Message = "the BullMQ row needs node and the package bullmq. Run 'npm install bullmq' in this directory, " +
            "or set NODE_PATH to a node_modules directory that has it.";
        if (others.Length == 0)
            throw new CommandException(ExitCode.Failed, Message);
        Terminal.Note(Message);
        return others;
    }

    /// <summary>Starts the process. The queue needs no data.</summary>
    public async Task PreloadAsync(PeersRow row, int keys, CancellationToken cancellation)
    {
        using StreamReader resource = new(typeof(BullMqDriver).Assembly.GetManifestResourceStream("bullmq-load.js")!);
        string script = await resource.ReadToEndAsync(cancellation);
        string[] command = [InstalledProgram.Find("node")!, "-e", script, $"{port.Address}", port.Port.ToString(CultureInfo.InvariantCulture)];
        _node = await AnsweringProcess.StartProgramAsync("BullMQ", command, log: null, cancellation);
    }

    public async Task<LoadSample> RunAsync(PeersRow row, LoadBenchOptions load, CancellationToken cancellation)
    {
        AnsweringProcess node = _node ?? throw new InvalidOperationException("BullMQ has not been started.");
        string request = JsonSerializer.Serialize(new { producers = load.Outstanding, durationMs = load.Duration.TotalMilliseconds });
        TimeSpan before = ProcessCpuTime.Of(node.Id);
        string response = await node.AskAsync(request, load.Duration + DrainTimeout, cancellation);
        LoadSample sample = JsonSerializer.Deserialize<LoadSample>(response, JsonSerializerOptions.Web)!;
        return sample with { ClientCpu = ProcessCpuTime.Of(node.Id) - before };
    }

    public ValueTask DisposeAsync() => _node?.DisposeAsync() ?? ValueTask.CompletedTask;

    private static async Task<bool> IsInstalledAsync() => InstalledProgram.Find("node") is { } node
        && File.Exists(node)
        && (await ProgramRun.RunAsync(required: false, node, "-p", "require.resolve('bullmq')")).Length > 0;
}
