using System.Reflection;
using Grid.EntityFrameworkCore.Caching;
using Microsoft.EntityFrameworkCore;
using Microsoft.EntityFrameworkCore.Diagnostics;

namespace Grid.EntityFrameworkCore.Writing;

/// <summary>Finds out which of the two <c>SaveChanges</c> methods runs an application's hooks, because neither calls the other.</summary>
internal static class SaveHooks
{
    /// <summary>Returns whether a context overrides or intercepts either method.</summary>
    public static bool Exist(DbContext context) => InterceptorsOf(context).Any()
        || IsImplemented(context.GetType().GetMethods(), nameof(context.SaveChanges))
        || IsImplemented(context.GetType().GetMethods(), nameof(context.SaveChangesAsync));

    /// <summary>Returns the methods of a context and its interceptors that a save calls.</summary>
    public static IEnumerable<MethodInfo> MethodsOf(DbContext context) => InterceptorsOf(context)
        .SelectMany(static interceptor => MethodsOf(interceptor.GetType()))
        .Concat(context.GetType().GetMethods().Where(static method =>
            method.GetBaseDefinition().DeclaringType == typeof(DbContext)
            && method.Name is nameof(context.SaveChanges) or nameof(context.SaveChangesAsync)));

    /// <summary>Returns the methods of a class that a save calls if it is an interceptor.</summary>
    public static MethodInfo[] MethodsOf(Type type) => type.IsClass && type.IsAssignableTo(typeof(ISaveChangesInterceptor))
        ? type.GetInterfaceMap(typeof(ISaveChangesInterceptor)).TargetMethods
        : [];

    /// <summary>Returns whether only <c>SaveChanges</c> runs them all. If neither method does, the context's own override decides.</summary>
    public static bool AreSynchronous(DbContext context)
    {
        bool?[] needs =
        [
            .. from interceptor in InterceptorsOf(context)
               let methods = MethodsOf(interceptor.GetType())
               from name in (string[])[nameof(interceptor.SavingChanges), nameof(interceptor.SavedChanges)]
               select NeedsSynchronous(methods, name),
        ];
        return NeedsSynchronous(context.GetType().GetMethods(), nameof(context.SaveChanges))
            ?? (needs.Contains(true) && !needs.Contains(false));
    }

    /// <returns>Null if the application implements both forms of a method, or neither.</returns>
    private static bool? NeedsSynchronous(MethodInfo[] methods, string name) =>
        IsImplemented(methods, name) == IsImplemented(methods, $"{name}Async") ? null : IsImplemented(methods, name);

    private static bool IsImplemented(MethodInfo[] methods, string name) => Array.Exists(methods, method =>
        method.IsVirtual && method.Name.Split('.')[^1] == name && method.DeclaringType!.Assembly != typeof(DbContext).Assembly);

    private static IEnumerable<ISaveChangesInterceptor> InterceptorsOf(DbContext context) =>
        context.ApplicationInterceptors().OfType<ISaveChangesInterceptor>();
}
