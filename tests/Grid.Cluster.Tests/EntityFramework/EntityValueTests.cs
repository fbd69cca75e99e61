using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Client;
using Grid.EntityFrameworkCore;
using Grid.Testing;
using Microsoft.EntityFrameworkCore;
using Microsoft.Extensions.DependencyInjection;
using NpgsqlTypes;
using Xunit;

namespace Grid.Cluster.Tests.EntityFramework;

/// <summary>Checks that each member of a value reaches its row, or that the write fails.</summary>
public sealed class EntityValueTests(PostgreSqlDatabase database) : IClassFixture<PostgreSqlDatabase>, IAsyncLifetime
{
    private readonly ServiceProvider _services = new ServiceCollection()
        .AddInProcessGrid(static grid => grid.ShardCount = 4)
        .Configure<GridClientOptions>(static client => client.Timeout = Until.Limit)
        .AddDbContext<BlogContext>(options => options.UseNpgsql($"{database.Connection};Database=blog"))
        .AddGridEntityStore<BlogContext, int, Post>("posts", static store => store.Timeout = Until.Limit)
        .AddGridEntityStore<BlogContext, int, Author>("authors", static store => store.Timeout = Until.Limit)
        .AddGridEntityStore<BlogContext, int, Offer>("offers")
        .BuildServiceProvider();

    private IGrid Client => _services.GetRequiredService<IGrid>();

    private IKeyspace<int, Post> Posts => Client.GetKeyspace<int, Post>("posts");

    private BlogContext Context => _services.GetRequiredService<BlogContext>();

    public async ValueTask InitializeAsync() => await Context.Database.EnsureCreatedAsync();

    public ValueTask DisposeAsync() => _services.DisposeAsync();

    [Fact]
    public async Task A_type_of_the_provider_is_stored_or_refused()
    {
        Post row = await StoreAsync(new Post(1) { Title = "cats", Address = IPAddress.Loopback });

        Assert.Equal((IPAddress.Loopback, "'cat':1"), (row.Address, row.Words?.ToString()));
        Assert.Equal(IPAddress.Loopback, (await Posts.GetAsync(1)).Value!.Address);
        IKeyspace<int, Offer> offers = Client.GetKeyspace<int, Offer>("offers");
        Exception? refusal = await Record.ExceptionAsync(() => offers.SetAsync(1, new Offer(1, new(1, 5))).AsTask());
        Assert.Contains("Offer.Ages", refusal?.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_ignored_navigation_can_have_a_target() =>
        Assert.Equal("own", (await StoreAsync(new Post(2) { Title = "own", Comments = [new Comment(1, 2)] })).Title);

    [Fact]
    public async Task A_timestamp_can_be_reset_unless_it_is_generated()
    {
        Post first = await StoreAsync(new Post(3) { LockedUntil = DateTime.UnixEpoch });

        Post second = await StoreAsync(new Post(3));

        Assert.Equal((DateTime.MinValue, first.CreatedAt), (second.LockedUntil, second.CreatedAt));
    }

    [Fact]
    public async Task A_client_without_the_model_clears_a_member_that_it_omits_when_null()
    {
        await StoreAsync(new Post(4) { Title = "old", Secret = "kept" });

        await Posts.Bytes.SetAsync("4"u8, JsonSerializer.SerializeToUtf8Bytes(new Post(4), JsonSerializerOptions.Web));

        Post row = await ReadAsync(4);
        Assert.Equal((null, "kept"), (row.Title, row.Secret));
    }

    [Fact]
    public async Task A_new_member_of_an_element_is_rejected()
    {
        await Posts.Bytes.SetAsync("5"u8, """{"id":5,"links":[{"url":"a","rank":2}]}"""u8);

        Assert.Contains("'rank'", (await Assert.ThrowsAsync<GridCommandException>(() => ReadAsync(5))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_new_member_of_a_binary_value_is_rejected_once_it_is_set()
    {
        IKeyspace<int, NewAuthor> authors = Client.GetKeyspace<int, NewAuthor>("authors");
        NewAuthor unset = new(1, "Ada", "", 0, default, Guid.Empty, []);
        await authors.SetAsync(1, unset);
        await authors.FlushAsync();

        await authors.SetAsync(1, unset with { Fee = 5 });

        GridCommandException rejection = await Assert.ThrowsAsync<GridCommandException>(() => authors.FlushAsync().AsTask());
        Assert.Contains("Author lacks", rejection.Message, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Deletes_that_cascade_to_no_keyspace_can_share_a_transaction()
    {
        int[] ids = [.. Enumerable.Range(100, 16)];
        Context.AddRange(ids.Select(static id => new Post(id) { Comments = [new Comment(id, id)] }));
        await Context.SaveChangesAsync();

        await Client.RunTransactionAsync(transaction =>
        {
            Array.ForEach(ids, id => transaction.Delete(Posts, id));
            return Task.CompletedTask;
        });

        await Posts.FlushAsync();
        Assert.Empty(await Context.Set<Comment>().ToArrayAsync());
    }

    private async Task<Post> StoreAsync(Post post)
    {
        await Posts.SetAsync(post.Id, post);
        return await ReadAsync(post.Id);
    }

    private async Task<Post> ReadAsync(int id)
    {
        await Posts.FlushAsync();
        return await Context.Set<Post>().AsNoTracking().SingleAsync(post => post.Id == id);
    }

    [GenerateSerializer]
    internal sealed record Author(int Id, string Name);

    [GenerateSerializer]
    internal sealed record NewAuthor(int Id, string Name, string City, decimal Fee, DateTimeOffset Since, Guid Token, List<int> Awards);

    private sealed record Comment(int Id, int PostId);

    private sealed record Link(string Url);

    private sealed record Post(int Id)
    {
        [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingNull)]
        public string? Title { get; init; }

        [JsonIgnore]
        public string? Secret { get; init; }

        [JsonIgnore]
        public IPAddress? Address { get; init; }

        [JsonIgnore]
        public NpgsqlTsVector? Words { get; init; }

        [JsonIgnore]
        public List<Comment> Comments { get; init; } = [];

        public List<Link> Links { get; init; } = [];

        public DateTime LockedUntil { get; init; }

        public DateTime CreatedAt { get; init; }
    }

    private sealed record Offer(int Id, NpgsqlRange<int> Ages);

    private sealed class BlogContext(DbContextOptions<BlogContext> options) : DbContext(options)
    {
        protected override void OnModelCreating(ModelBuilder modelBuilder)
        {
            modelBuilder.AddGridFences().Entity<Author>();
            modelBuilder.Entity<Offer>();
            modelBuilder.Entity<Post>().HasGeneratedTsVectorColumn(post => post.Words!, "english", post => new { post.Title });
            modelBuilder.Entity<Post>().OwnsMany(post => post.Links).ToJson();
            modelBuilder.Entity<Post>().Property(post => post.CreatedAt).HasDefaultValueSql("now()");
        }
    }
}
