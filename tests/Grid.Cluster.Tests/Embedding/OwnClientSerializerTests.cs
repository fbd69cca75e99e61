using Grid.Client;
using Microsoft.Extensions.Hosting;
using Orleans.Serialization;
using Orleans.Serialization.Configuration;
using Xunit;

namespace Grid.Cluster.Tests.Embedding;

/// <summary>Tests a client whose application configures Orleans' serializer, but no Orleans client.</summary>
public sealed class OwnClientSerializerTests(EmbeddedSilo silo) : IClassFixture<EmbeddedSilo>
{
    private const string NoteAlias = "own-client-note";

    private static CancellationToken Token => TestContext.Current.CancellationToken;

    /// <summary><c>AddJsonSerializer()</c> sets the alias of its codec in this way.</summary>
    [Fact]
    public async Task The_application_can_set_an_alias_that_an_assembly_also_declares()
    {
        using IHost client = EmbeddedHost.Build(
            static builder => builder.AddGridClient().Services.AddSerializer(static orleans =>
                orleans.Configure(static (TypeManifestOptions types) => types.WellKnownTypeAliases[NoteAlias] = typeof(Note))),
            $"ConnectionStrings:grid={EmbeddedHost.GatewayOf(silo.Host)};cluster=shop");
        await client.StartAsync(Token);

        await NotesOf(client).SetAsync("a", new Note("tea"), cancellationToken: Token);

        Assert.Equal(new Note("tea"), (await NotesOf(silo.Host).GetAsync("a", cancellationToken: Token)).Value);
        await client.StopAsync(Token);
    }

    private static IKeyspace<string, Note> NotesOf(IHost host) => EmbeddedHost.GridOf(host).GetKeyspace<string, Note>("notes");

    [GenerateSerializer]
    [Alias(NoteAlias)]
    public sealed record Note([property: Id(0)] string Text);
}
