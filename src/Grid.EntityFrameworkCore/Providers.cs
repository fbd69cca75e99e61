using Microsoft.EntityFrameworkCore;

namespace Grid.EntityFrameworkCore;

/// <summary>Recognizes database providers without a reference to their packages.</summary>
internal static class Providers
{
    public static bool IsPostgreSql(this DbContext context) => context.Database.ProviderName == "Npgsql.EntityFrameworkCore.PostgreSQL";

    public static bool IsSqlite(this DbContext context) => context.Database.ProviderName == "Microsoft.EntityFrameworkCore.Sqlite";
}
