using System.Reflection;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;
using Microsoft.EntityFrameworkCore.Infrastructure;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Finds out which of the two <c>SaveChanges</c> methods runs an application's hooks, because neither calls the other.</summary>
internal static class SaveHooks
{
    /// <summary>Returns whether only <c>SaveChanges</c> runs them all. If neither method does, the context's own override decides.</summary>
    public static bool AreSynchronous(DbContext context)
    {
        IEnumerable<IInterceptor> interceptors =
            context.GetService<IDbContextOptions>().FindExtension<CoreOptionsExtension>()?.Interceptors ?? [];
        bool?[] needs =
        [
            .. from interceptor in interceptors.OfType<ISaveChangesInterceptor>()
               let methods = interceptor.GetType().GetInterfaceMap(typeof(ISaveChangesInterceptor)).TargetMethods
               from name in (string[])[nameof(interceptor.SavingChanges), nameof(interceptor.SavedChanges)]
               select NeedsSynchronous(methods, name),
        ];
        return NeedsSynchronous(context.GetType().GetMethods(), nameof(context.SaveChanges))
            ?? (needs.Contains(true) && !needs.Contains(false));
    }

    /// <returns>Null if the application implements both forms of a method, or neither.</returns>
    private static bool? NeedsSynchronous(MethodInfo[] methods, string name)
    {
        return IsImplemented(name) == IsImplemented($"{name}Async") ? null : IsImplemented(name);

        bool IsImplemented(string form) => Array.Exists(methods, method =>
            method.IsVirtual && method.Name.Split('.')[^1] == form && method.DeclaringType!.Assembly != typeof(DbContext).Assembly);
    }
}
