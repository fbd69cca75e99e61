using System.Text.Json;
using System.Text.Json.Serialization;
using Grid.Client;
using Xunit;

namespace Grid.Examples;

/// <summary>Changes of stored types between two releases of an application.</summary>
public sealed class ChangingTypes(RunningGrid running)
{
    #region types-version
    public static readonly GridProcedureReference<string, bool> Close = new("close", account => [account]) { Version = 2 };
    #endregion

    #region types-renamed
    public record Account
    {
        public string? Name { get; init; }

        [JsonPropertyName("mail")]      // The property was named Mail.
        public string? Email { get; init; }
    }
    #endregion

    #region types-extension
    public record Card(string Number)
    {
        [JsonExtensionData]
        public Dictionary<string, JsonElement>? Unknown { get; init; }
    }
    #endregion

    [Fact]
    public async Task A_copy_has_the_extension_data_and_a_new_object_does_not()
    {
        IKeyspace<int, string> json = running.Grid.GetKeyspace<int, string>("extended-cards");
        IKeyspace<int, Card[]> cards = running.Grid.GetKeyspace<int, Card[]>("extended-cards");
        await json.SetAsync(1, """[{"number":"1111","token":"t"}]""");
        await cards.UpdateAsync(1, old => [new Card(old.Value![0].Number), old.Value[0] with { Number = "2222" }]);
        Assert.Equal("""[{"number":"1111"},{"number":"2222","token":"t"}]""", (await json.GetAsync(1)).Value);
    }

    [Fact]
    public async Task A_renamed_member_and_an_unknown_one_keep_their_values()
    {
        IKeyspace<int, string> json = running.Grid.GetKeyspace<int, string>("renamed-accounts");
        IKeyspace<int, Account> accounts = running.Grid.GetKeyspace<int, Account>("renamed-accounts");
        await json.SetAsync(1, """{"name":"Ada","mail":"ada@example.com","plan":"gold"}""");
        Assert.True(await accounts.Query().AnyAsync(a => a.Email == "ada@example.com"));

        #region types-update
        // Before: {"name":"Ada","mail":"ada@example.com","plan":"gold"}. Account has no Plan.
        await accounts.UpdateAsync(1, account => account.Value! with { Email = "ada@example.org" });
        // After:  {"name":"Ada","mail":"ada@example.org","plan":"gold"}
        #endregion

        Assert.Equal("""{"name":"Ada","mail":"ada@example.org","plan":"gold"}""", (await json.GetAsync(1)).Value);
    }

    [Fact]
    public async Task The_wait_for_a_procedure_names_the_silos_without_it()
    {
        GridTimeoutException timeout =
            await Assert.ThrowsAsync<GridTimeoutException>(() => running.Grid.WaitForProcedureAsync(Close, TimeSpan.Zero));
        Assert.Contains("These silos lack it", timeout.Message, StringComparison.Ordinal);
    }
}
