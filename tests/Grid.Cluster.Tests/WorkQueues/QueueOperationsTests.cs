using System.Net;
using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;
using Grid.Cluster.Tests.Server;
using Grid.WorkQueues;
using Xunit;

namespace Grid.Cluster.Tests.WorkQueues;

/// <summary>Tests what operators see of a queue without a worker: on the command line, in the admin API and in a silo's metrics.</summary>
[Collection(FewProcesses.Name)]
public sealed class QueueOperationsTests(OneSilo shared) : IAsyncLifetime
{
    private const string Hostile = "[red]<b>\e[2J\n";

    private readonly HttpClient _http = new() { Timeout = Until.Limit };
    private GridProcesses _cluster = null!;
    private WorkQueue<string> _queue = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary>Enqueues jobs whose value is also the reason why they become dead letters.</summary>
    internal static async Task AddDeadLettersAsync(WorkQueue<string> queue, params string[] values)
    {
        foreach (string value in values)
            await queue.EnqueueAsync(value, cancellationToken: Token);
        using CancellationTokenSource stopping = new();
        WorkerOptions inOrder = new() { MaxConcurrency = 1 };
        Task worker = queue.RunWorkerAsync(static (job, _) => throw new JobRejectedException(job.Value), inOrder, null, stopping.Token);
        await Until.AnswersAsync("the jobs have failed", async () => (await queue.GetStatusAsync(Token)).DeadLetters == values.Length);
        await stopping.CancelAsync();
        await Until.OverAsync("the worker", worker);
    }

    public async ValueTask InitializeAsync()
    {
        _cluster = await shared.StartedAsync();
        _http.BaseAddress = new Uri($"http://127.0.0.1:{_cluster.HttpPort(0)}/");
        _queue = _cluster.Grid.GetWorkQueue<string>($"mail-{Guid.NewGuid():N}");
        await AddDeadLettersAsync(_queue, Hostile, "second", "third");
        await _queue.EnqueueAsync("waiting", cancellationToken: Token);
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await _cluster.Grid.GetKeyspace(_queue.KeyspaceName).ClearAsync();
    }

    [Fact]
    public async Task The_command_line_lists_and_replays_dead_letters()
    {
        JsonElement status = (await _cluster.RunAsync("queue", "list", "--json")).Expect(0).Json.EnumerateArray()
            .Single(queue => queue.GetProperty("name").GetString() == _queue.Name).GetProperty("status");
        Assert.Equal((1, 3), (status.GetProperty("lag").GetInt32(), status.GetProperty("deadLetters").GetInt32()));

        CommandOutcome listed = (await _cluster.RunAsync("queue", "dead-letters", _queue.Name, "--limit", "1")).Expect(0);
        string[] cells = listed.Output.TrimEnd().Split('\t');
        Assert.Equal([@"[red]<b>\x1b[2J\n", @"[red]<b>\x1b[2J\n"], cells[3..]);
        Assert.Contains($"--after {cells[0]}", listed.Errors, StringComparison.Ordinal);

        (await _cluster.RunAsync("queue", "discard", _queue.Name, cells[0], "1-1")).Expect(4);
        Assert.Contains("Replayed 2 dead", (await _cluster.RunAsync("queue", "replay", _queue.Name, "--all")).Expect(0).Output);
        Assert.Equal(new WorkQueueStatus(3, 0, 0, 0, default), await _queue.GetStatusAsync(Token) with { OldestAge = default });
    }

    [Fact]
    public async Task Viewers_see_counts_and_only_operators_see_or_change_dead_letters()
    {
        JsonArray queues = (await _http.GetFromJsonAsync<JsonArray>("api/queues", Token))!;
        Assert.Equal(3, (int?)queues.Single(queue => (string?)queue!["name"] == _queue.Name)!["status"]!["deadLetters"]);
        string keyspace = _queue.KeyspaceName;
        await PostAsync("dead-letters", new { keyspace }, HttpStatusCode.Unauthorized);

        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", OneSilo.Token);
        JsonNode first = await PostAsync("dead-letters", new { keyspace, limit = 2 });
        JsonNode last = await PostAsync("dead-letters", new { keyspace, limit = 2, cursor = (string?)first["cursor"] });
        Assert.Equal(Hostile, (string?)first["items"]![0]!["error"]);
        Assert.Equal("third", (string?)Assert.Single(last["items"]!.AsArray())!["payload"]!["text"]);

        string? id = (string?)first["items"]![0]!["id"];
        await PostAsync("replay", new { keyspace, id });
        await PostAsync("discard", new { keyspace, id }, HttpStatusCode.NotFound);
        await PostAsync("replay", new { keyspace, id = "first" }, HttpStatusCode.BadRequest);
        await PostAsync("replay", new { keyspace = "orders", id }, HttpStatusCode.BadRequest);
        Assert.Equal(new WorkQueueStatus(2, 0, 0, 2, default), await _queue.GetStatusAsync(Token) with { OldestAge = default });
    }

    [Fact]
    public async Task The_admin_API_lists_and_changes_subscriptions_and_refuses_bad_input()
    {
        Guid id = await StuckSubscription.StoreAsync(_cluster.Grid, _queue.Name, Hostile);
        string keyspace = $"orleans:streams:{_queue.Name}";
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", OneSilo.Token);
        Assert.Equal(Hostile, (string?)(await PostAsync("subscriptions", new { keyspace, stream = "scans/p1" }))[0]!["lastError"]);
        string[] cells = (await _cluster.RunAsync("queue", "subscriptions", _queue.Name)).Expect(0).Output.TrimEnd().Split('\t');
        Assert.Equal([$"{id}", "scans/p1", "parcel/p1", "3", cells[4], "1", @"[red]<b>\x1b[2J\n"], cells);

        await PostAsync("subscriptions", new { keyspace, stream = "scans" }, HttpStatusCode.BadRequest);
        await PostAsync("pause", new { keyspace }, HttpStatusCode.BadRequest);
        await PostAsync("skip", new { keyspace, id = "first" }, HttpStatusCode.BadRequest);
        await PostAsync("rewind", new { keyspace, id, time = DateTimeOffset.MaxValue }, HttpStatusCode.BadRequest);
        await PostAsync("skip", new { keyspace, id });
        await PostAsync("rewind", new { keyspace, id, time = DateTimeOffset.UnixEpoch });
        await PostAsync("unsubscribe", new { keyspace, id });
        await PostAsync("skip", new { keyspace, id }, HttpStatusCode.Conflict);
        Assert.Equal("Subscribe Skip Rewind Unsubscribe", await StuckSubscription.ReadChangesAsync(_cluster.Grid, _queue.Name));
        await _cluster.Grid.GetKeyspace(keyspace).ClearAsync(cancellationToken: Token);
    }

    [Fact]
    public async Task A_silo_reports_the_queue_in_its_metrics()
    {
        string[] expected = ["grid_queue_dead_letters 3", "grid_queue_lag 1"];
        string[] series = [];
        await Until.AnswersAsync("the queue is reported", async () =>
        {
            series = [.. (await _http.GetStringAsync("metrics", Token)).Split('\n')
                .Where(line => line.Contains($"grid_queue=\"{_queue.Name}\",grid_queue_kind=\"jobs\"", StringComparison.Ordinal))
                .Select(static line => $"{line.Split('{')[0]} {line.Split("} ")[1].Split(' ')[0]}")
                .Order(StringComparer.Ordinal)];
            return series is [_, _, var age] && series.Take(2).SequenceEqual(expected) && age != "grid_queue_oldest_age_seconds 0";
        }, () => string.Join(", ", series));
        Assert.StartsWith("grid_queue_oldest_age_seconds ", series[2], StringComparison.Ordinal);
    }

    private async Task<JsonNode> PostAsync(string action, object request, HttpStatusCode expected = HttpStatusCode.OK)
    {
        using HttpResponseMessage response = await _http.PostAsJsonAsync($"api/actions/data/{action}", request, Token);
        string body = await response.Content.ReadAsStringAsync(Token);
        Assert.True(response.StatusCode == expected, $"{response.StatusCode}: {body}");
        return JsonNode.Parse(body)!;
    }
}
