using System.Net;
using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Grid.Client;
using Grid.Cluster.Tests.Server;
using Xunit;

namespace Grid.Cluster.Tests.Admin;

/// <summary>Tests the data browser's API against the values that an application writes and reads.</summary>
[Collection(FewProcesses.Name)]
public sealed class DataApiTests(OneSilo shared) : IAsyncLifetime
{
    private static readonly byte[] Key = [0xFF, 0, (byte)'k'];

    private readonly string _name = $"data-{Guid.NewGuid():N}";
    private readonly HttpClient _http = new() { Timeout = Until.Limit };
    private IGrid _grid = null!;

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    private IKeyspace Keyspace => _grid.GetKeyspace(_name);

    public async ValueTask InitializeAsync()
    {
        GridProcesses cluster = await shared.StartedAsync();
        _grid = cluster.Grid;
        _http.BaseAddress = new Uri($"http://127.0.0.1:{cluster.HttpPort(0)}/api/actions/data/");
        _http.DefaultRequestHeaders.Authorization = new AuthenticationHeaderValue("Bearer", OneSilo.Token);
    }

    public async ValueTask DisposeAsync()
    {
        _http.Dispose();
        await Keyspace.ClearAsync();
    }

    [Theory]
    [InlineData("", 240, 30)]
    [InlineData("rare:", 24, 8)]
    [InlineData("rare:", 24, 1)]
    [InlineData("common:", 216, 100)]
    public async Task Full_pages_return_each_key_once(string prefix, int count, int limit)
    {
        string[] keys = [.. Enumerable.Range(0, 240).Select(static i => i % 10 == 0 ? $"rare:{i}" : $"common:{i}")];
        await Task.WhenAll(keys.Select(key => _grid.GetKeyspace<string, int>(_name).SetAsync(key, 1, cancellationToken: Token).AsTask()));

        List<string[]> pages = await PagesAsync("search", new { prefix, limit }, "keys");

        Assert.Equal(keys.Where(key => key.StartsWith(prefix, StringComparison.Ordinal)).Order(), pages.SelectMany(static page => page).Order());
        Assert.Equal(Enumerable.Range(0, count).Chunk(limit).Select(static page => page.Length), pages.Select(static page => page.Length));
    }

    [Fact]
    public async Task Only_a_data_action_names_a_large_key()
    {
        await _grid.GetKeyspace<string, byte[]>(_name).SetAsync("secret", new byte[8 << 20], cancellationToken: Token);
        JsonNode? hidden = null;
        JsonNode? named = null;

        await Until.AnswersAsync("the key is listed", async () =>
        {
            hidden = Find((await _http.GetFromJsonAsync<JsonNode>("/api/overview", Token))!["activity"]!);
            named = Find(await PostAsync("activity", new { }));
            return hidden is not null && named is not null;
        });

        Assert.Null(hidden!["text"]);
        Assert.Equal("secret", (string?)named!["text"]);

        JsonNode? Find(JsonNode activity) =>
            activity["largeKeys"]!.AsArray().Select(static large => large!["key"]!).FirstOrDefault(key => (string?)key["keyspace"] == _name);
    }

    [Fact]
    public async Task An_order_covers_all_pages_and_the_plan_names_its_index()
    {
        IKeyspace<string, Order> orders = _grid.GetKeyspace<string, Order>(_name);
        await Task.WhenAll(Enumerable.Range(0, 120).Select(i => orders.SetAsync($"{i}", new Order(i), cancellationToken: Token).AsTask()));
        object query = new { filter = "total >= 5", orderBy = "total:number", descending = true, limit = 50 };
        Assert.Null((await PostAsync("plan", query))["index"]);
        await orders.CreateIndexAsync(static order => order.Total, cancellationToken: Token);

        List<string[]> pages = await PagesAsync("search", query, "keys");

        Assert.Equal(Enumerable.Range(5, 115).Reverse().Select(static i => $"{i}"), pages.SelectMany(static page => page));
        JsonNode first = (await PostAsync("search", query))["keys"]![0]!;
        Assert.Equal("""[{"name":"total","text":"119","kind":"number"}]""", first["members"]!.ToJsonString());
        Assert.Equal("total", (string?)(await PostAsync("plan", query))["index"]);
        Assert.Equal(120, (int?)Assert.Single((await PostAsync("indexes", new { })).AsArray())!["items"]);
        await orders.DropIndexAsync("total", Token);
    }

    [Fact]
    public async Task An_order_takes_its_type_from_the_keys_with_the_prefix()
    {
        IKeyspace<string, string> strings = _grid.GetKeyspace<string, string>(_name);
        foreach ((string key, string total) in new[] { ("order:a", "10"), ("order:b", "9"), ("other", "\"none\"") })
            await strings.SetAsync(key, $$"""{"total":{{total}}}""", cancellationToken: Token);

        Assert.Equal(["order:b", "order:a"], Assert.Single(await PagesAsync("search", new { prefix = "order:", orderBy = "total" }, "keys")));
    }

    [Fact]
    public async Task The_largest_keys_include_collections_and_a_partial_result_can_be_continued()
    {
        const int Small = 104_000;
        foreach (int[] numbers in Enumerable.Range(0, Small).Chunk(10_000))
            await Task.WhenAll(numbers.Select(i => _grid.GetKeyspace<int, int>(_name).SetAsync(i, 0, cancellationToken: Token).AsTask()));
        await Keyspace.SetAsync("text"u8, new byte[1000], cancellationToken: Token);
        await Keyspace.GetList<byte[]>("list").PushAsync(new byte[5000], cancellationToken: Token);

        List<JsonNode> parts = await FollowAsync("largest", new { limit = 2 });

        Assert.True(parts.Count > 1);
        Assert.Equal(Small + 2, parts.Sum(static part => (int)part["measured"]!));
        IEnumerable<JsonNode?> largest =
            parts.SelectMany(static part => part["keys"]!.AsArray()).OrderByDescending(static key => (long)key!["bytes"]!);
        Assert.Equal(["list", "text"], largest.Take(2).Select(static key => (string?)key!["name"]));
    }

    [Theory]
    [InlineData("hash", "3")]
    [InlineData("list", "3")]
    [InlineData("set", "3")]
    [InlineData("zset", "3")]
    [InlineData("stream", null)]
    public async Task A_collection_is_created_extended_and_read_in_pages(string type, string? start)
    {
        await PostAsync("create", Element(type, 0, timeToLiveMs: 3_600_000));
        await PostAsync("create", Element(type, 9), HttpStatusCode.Conflict);
        for (int i = 1; i < 6; i++)
            await PostAsync("add", Element(type, i));
        if (type is "hash" or "set" or "zset")
            await PostAsync("add", Element(type, 1), HttpStatusCode.Conflict);

        List<string[]> pages = await PagesAsync("read", new { key = Key, limit = 2 }, "items");

        string[] names = [.. pages.SelectMany(static page => page)];
        Assert.Equal((3, 6), (pages.Count, names.Distinct().Count()));
        Assert.Equal(names[3..], Assert.Single(await PagesAsync("read", new { key = Key, start = start ?? names[3] }, "items")));
        List<string[]> descending = await PagesAsync("read", new { key = Key, limit = 4, descending = true }, "items");
        Assert.Equal(type is "zset" or "stream" ? names.Reverse() : names, descending.SelectMany(static page => page));
        Assert.NotNull((await Keyspace.GetExpiryAsync(Key, cancellationToken: Token)).ExpiresAt);
    }

    [Theory]
    [InlineData("hash")]
    [InlineData("list")]
    [InlineData("set")]
    [InlineData("zset")]
    [InlineData("stream")]
    public async Task A_change_of_an_older_version_has_no_effect(string type)
    {
        await PostAsync("create", Element(type, 0));
        JsonNode shown = await ReadAsync();
        (string? version, string? item) = ((string?)shown["version"], (string?)shown["items"]![0]!["item"]);
        await PostAsync("add", Element(type, 1));
        string? current = (string?)(await ReadAsync())["version"];

        await PostAsync("change", new { key = Key, version, item }, HttpStatusCode.Conflict);
        await PostAsync("change", new { key = Key, version }, HttpStatusCode.Conflict);
        await PostAsync("expire", new { key = Key, version, timeToLiveMs = 1 }, HttpStatusCode.Conflict);
        if (type != "stream")
            await PostAsync("change", new { key = Key, version, item, value = "5" }, HttpStatusCode.Conflict);

        await PostAsync("change", new { key = Key, version = current, item });
        Assert.Equal(1, (int?)(await ReadAsync())["length"]);
    }

    [Fact]
    public async Task Edits_keep_the_type_the_expiry_and_the_other_elements()
    {
        IKeyspace<byte[], decimal> balances = _grid.GetKeyspace<byte[], decimal>(_name);
        await balances.SetAsync(Key, 84.93m, SetOptions.ExpireAfter(TimeSpan.FromHours(1)), cancellationToken: Token);
        Assert.Equal("84.93", (string?)(await ReadAsync())["value"]!["text"]);
        await ChangeAsync(null, "ninety", HttpStatusCode.BadRequest);
        await ChangeAsync(null, "90.10");
        GridEntry<decimal> balance = await balances.GetEntryAsync(Key, cancellationToken: Token);
        Assert.Equal((90.10m, true), (balance.Value, balance.ExpiresAt is not null));
        await ChangeAsync(null, null);

        GridList<decimal> list = Keyspace.GetList<decimal>(Key);
        foreach (decimal price in (decimal[])[1, 2, 1, 3])
            await list.PushAsync(price, cancellationToken: Token);
        await ChangeAsync("2", null);
        await ChangeAsync("1", "2.5");
        await PostAsync("add", new { key = Key, type = "list", value = "0.5", format = "Decimal", atStart = true });
        Assert.Equal([0.5m, 1, 2.5m, 3], await list.RangeAsync(cancellationToken: Token));
        await ChangeAsync(null, null);

        GridHash<string, decimal> hash = Keyspace.GetHash<string, decimal>(Key);
        await hash.SetAsync("mug", 8.25m, cancellationToken: Token);
        await ChangeAsync("mug", "9");
        Assert.Equal(9m, (await hash.GetAsync("mug", cancellationToken: Token)).Value);
        await hash.ExpireFieldAsync("mug", TimeSpan.FromHours(1), cancellationToken: Token);
        await ChangeAsync("mug", "10");
        Assert.NotNull((await hash.GetFieldExpiryAsync("mug", cancellationToken: Token)).ExpiresAt);
        await ChangeAsync(null, null);

        await PostAsync("create", Element("set", 1, timeToLiveMs: 3_600_000));
        await ChangeAsync("1", "2");
        await ChangeAsync("2", "2");
        await PostAsync("add", Element("set", 3));
        await ChangeAsync("2", "3", HttpStatusCode.Conflict);
        Assert.Equal([2, 3], (await Keyspace.GetSet<int>(Key).GetAllAsync(cancellationToken: Token)).Order());
        Assert.NotNull((await ReadAsync())["expiresAt"]);
    }

    [Fact]
    public async Task A_stream_shows_the_lag_and_consumers_of_its_groups()
    {
        GridStream<decimal> stream = Keyspace.GetStream<decimal>(Key);
        await stream.GetGroup("billing").CreateAsync(cancellationToken: Token);
        for (int i = 0; i < 5; i++)
            await stream.AppendAsync(i + 0.5m, cancellationToken: Token);
        await stream.GetGroup("billing").ReadAsync("worker", 2, cancellationToken: Token);

        JsonNode shown = await ReadAsync(), group = shown["groups"]!["items"]![0]!;
        JsonNode consumer = (await PostAsync("consumers", new { key = Key, item = (string?)group["item"] }))["items"]![0]!;

        Assert.Equal("value: 0.5\n", (string?)shown["items"]![0]!["value"]!["text"]);
        Assert.Equal(("billing", 3, 2), ((string)group["name"]!, (int)group["lag"]!, (int)group["pending"]!));
        Assert.Equal(("worker", 2), ((string)consumer["name"]!, (int)consumer["pending"]!));
    }

    [Theory]
    [InlineData("search", """{"cursor":"99:0"}""", "cursor")]
    [InlineData("search", """{"filter":"a = 1","cursor":"0:0"}""", "token")]
    [InlineData("search", """{"filter":"a >"}""", "filter")]
    [InlineData("search", """{"limit":0}""", "limit")]
    [InlineData("read", "{}", "key")]
    [InlineData("create", """{"key":"YQ==","type":"tree","value":""}""", "type")]
    [InlineData("create", """{"key":"YQ==","type":"string","value":"f","format":"Binary"}""", "hexadecimal")]
    [InlineData("create", """{"key":"YQ==","type":"list","value":"a","timeToLiveMs":0}""", "time to live")]
    [InlineData("create", """{"key":"YQ==","type":"zset","item":"","value":"NaN"}""", "score")]
    [InlineData("create", """{"key":"YQ==","type":"stream","fields":[null]}""", "field")]
    [InlineData("expire", """{"key":"YQ==","version":"0"}""", "version")]
    public async Task Invalid_input_is_named_and_changes_nothing(string route, string body, string subject)
    {
        JsonNode error = await PostAsync(route, JsonNode.Parse(body)!, HttpStatusCode.BadRequest);
        Assert.Contains(subject, (string?)error["error"], StringComparison.Ordinal);
        Assert.False(await Keyspace.ExistsAsync("a"u8, cancellationToken: Token));
    }

    /// <summary>Returns a request with which any type of collection gets a number as an element.</summary>
    private static object Element(string type, int number, int? timeToLiveMs = null)
    {
        string value = $"{number}";
        return new { key = Key, type, item = Encoding.UTF8.GetBytes(value), value, fields = new[] { new { name = "n", value } }, timeToLiveMs };
    }

    private Task<JsonNode> ReadAsync() => PostAsync("read", new { key = Key });

    private async Task ChangeAsync(string? item, string? value, HttpStatusCode expected = HttpStatusCode.OK)
    {
        string? version = (string?)(await ReadAsync())["version"];
        await PostAsync("change", new { key = Key, version, item = item is null ? null : Encoding.UTF8.GetBytes(item), value }, expected);
    }

    /// <summary>Returns the names in a list on each page.</summary>
    private async Task<List<string[]>> PagesAsync(string route, object request, string list) =>
        (await FollowAsync(route, request)).ConvertAll(page => page[list]!.AsArray().Select(static row => (string)row!["name"]!).ToArray());

    /// <summary>Repeats a request with each cursor that it returns.</summary>
    private async Task<List<JsonNode>> FollowAsync(string route, object request)
    {
        (JsonNode next, List<JsonNode> pages) = (JsonSerializer.SerializeToNode(request)!, []);
        do
        {
            pages.Add(await PostAsync(route, next));
            next["cursor"] = (string?)pages[^1]["cursor"];
        }
        while (next["cursor"] is not null);
        return pages;
    }

    private async Task<JsonNode> PostAsync(string route, object request, HttpStatusCode expected = HttpStatusCode.OK)
    {
        JsonNode body = JsonSerializer.SerializeToNode(request)!;
        body["keyspace"] = _name;
        using HttpResponseMessage response = await _http.PostAsJsonAsync(route, body, Token);
        string text = await response.Content.ReadAsStringAsync(Token);
        Assert.True(response.StatusCode == expected, $"{route} {body.ToJsonString()}: {response.StatusCode} {text}");
        return JsonNode.Parse(text)!;
    }

    private sealed record Order(decimal Total);
}
