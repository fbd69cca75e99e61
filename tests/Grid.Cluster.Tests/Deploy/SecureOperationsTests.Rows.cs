using Grid.Client;
using Grid.Server;
using Xunit;

namespace Grid.Cluster.Tests.Deploy;

/// <content>Imports and exports CSV and JSON Lines.</content>
public sealed partial class SecureOperationsTests
{
    [Fact]
    public async Task Imported_rows_can_be_queried_and_survive_an_export()
    {
        const string Table = "Sales\nID;Zip;Total;Sold On\n1;00123;1.234,50;31.01.2024\n2;10115;3;01.02.2024";
        string[] options = ["--key", "id", "--decimal", "comma", "--type", "Sold On=date:d.M.yyyy", "--rename", "Sold On=soldOn"];
        (await Secure.RunWithInputAsync(Table, ["import", "-", "--format", "csv", "-k", "sales", .. options])).Expect(ExitCode.Done);
        Sale first = new(1, "00123", 1234.5m, new DateOnly(2024, 1, 31));
        IKeyspace<int, Sale> sales = Secure.Admin.Grid.GetKeyspace<int, Sale>("sales");
        Assert.Equal(first, await sales.Query().Where(sale => sale.Total > 100 && sale.SoldOn == first.SoldOn).SingleAsync(Token));

        await Secure.Admin.Grid.GetKeyspace("sales").GetHash<string, string>("3").SetAsync("zip", "007", cancellationToken: Token);
        await Secure.Admin.Grid.GetKeyspace("sales").GetSet<string>("tags").AddAsync("new", cancellationToken: Token);
        string errors = (await Secure.RunAsync("export", "sales.jsonl", "--format", "jsonl", "-k", "sales")).Expect(ExitCode.Failed).Errors;
        Assert.Contains("'tags' is a set", errors);
        Assert.Empty(Directory.GetFiles(Secure.AdminDirectory, "sales.*"));
        (await Secure.RunAsync("export", "sales.csv", "--format", "csv", "-k", "sales", "--skip-unsupported")).Expect(ExitCode.Done);
        (await Secure.RunAsync("import", "sales.csv", "-k", "sales-copy")).Expect(ExitCode.Done);

        IKeyspace<int, Sale> copy = Secure.Admin.Grid.GetKeyspace<int, Sale>("sales-copy");
        Assert.Equal(first, (await copy.GetAsync(1, cancellationToken: Token)).Value);
        Assert.Equal("007", (await copy.GetAsync(3, cancellationToken: Token)).Value?.Zip);
    }

    private sealed record Sale(int Id, string Zip, decimal Total, DateOnly SoldOn);
}
