#region entity-cache
using Grid.EntityFrameworkCore;
using Grid.Silo;
#endregion
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
#region entity-cache
using Microsoft.EntityFrameworkCore;
#endregion
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Xunit;

namespace Grid.Examples;

/// <summary>The example of the page on the entity cache.</summary>
public sealed class EntityCaching : IDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("grid-examples-");

    private string Connection => $"Data Source={Path.Combine(_folder.FullName, "shop.db")};Pooling=false";

    [Fact]
    public async Task A_web_application_reads_the_rows_that_it_has_saved()
    {
        await using ShopContext database = new(new DbContextOptionsBuilder<ShopContext>().UseSqlite(Connection).Options);
        await database.Database.EnsureCreatedAsync();
        database.Add(new Product(1, "Green tea", 4));
        await database.SaveChangesAsync();

        await Program.RunAsync(PrintedProgram, [$"--ConnectionStrings:shop={Connection}"], async host =>
        {
            using HttpClient http = Program.HttpOf(host);
            foreach (Product product in (Product[])[new(1, "Green tea", 5), new(1, "Sencha", 6)])
            {
                (await http.PutAsJsonAsync("/products", product)).EnsureSuccessStatusCode();
                Assert.Equal(product, await http.GetFromJsonAsync<Product>("/products/1"));
            }
        });
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private static async Task PrintedProgram(string[] args)
    {
        #region entity-cache
        WebApplicationBuilder builder = WebApplication.CreateBuilder(args);
        builder.AddGrid();
        builder.Services.AddDbContext<ShopContext>(options => options.UseSqlite(builder.Configuration.GetConnectionString("shop")));
        builder.Services.AddGridEntityCache<ShopContext>(cache => cache.IncludedTypes.Add(typeof(Product)));
        WebApplication app = builder.Build();

        app.MapGet("/products/{id}", async (int id, ShopContext shop) =>
            await shop.Products.FindCachedAsync(id) is { } product ? Results.Ok(product) : Results.NotFound());

        app.MapPut("/products", async (Product product, ShopContext shop) =>
        {
            shop.Update(product);
            await shop.SaveChangesAsync();      // From here on, no instance reads the old row.
        });

        await app.RunAsync();
        #endregion
    }

    #region entity-cache
    record Product(int Id, string Name, decimal Price);

    class ShopContext(DbContextOptions<ShopContext> options) : DbContext(options)
    {
        public DbSet<Product> Products => Set<Product>();
    }
    #endregion
}
